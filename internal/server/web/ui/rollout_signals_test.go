package ui

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// A remote client chooses the path and the errors of a hint, so renderFor checks that they stay text.
func TestRolloutPageShowsChecksAndHints(t *testing.T) {
	v := heldRollout(500)
	v.Seen = &api.RolloutSeen{Working: []api.SignalHosts{{Kind: "answer", Name: "nginx.service", Hosts: 4}}, Unchecked: []api.UnitHosts{{Unit: "worker.service", Hosts: 3}}, Unknown: 2}
	v.Hints = []api.RolloutHint{{Signal: api.Signal{Kind: "requests", Name: "GET /<blink>"}, Hosts: []string{"web-1"}, Detail: "41 requests failed",
		Errors: "<blink>no cart", Suspects: []string{"django=2"}, Undo: "afloat undo django"}}
	text := renderFor(t, "rollout", httpapi.Operator, v)
	for _, want := range []string{"Seen to work: nginx.service", "Restarted but not checked: worker.service", "agent is too old", "checks: [http:",
		"web-1: GET /&lt;blink&gt; fails since the update: 41 requests failed", "Suspected: django=2", "no cart", "<code>afloat undo django</code>"} {
		if !strings.Contains(text, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}
