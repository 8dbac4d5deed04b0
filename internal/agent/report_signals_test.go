package agent_test

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// The server reads Seen from the first report that ends the order.
func TestReportSaysWhatWasSeen(t *testing.T) {
	for name, works := range map[string]bool{"the site works": true, "it failed before": false} {
		t.Run(name, func(t *testing.T) {
			l := newSiteHost(t, func(*loneHost) bool { return works })
			l.start()
			l.order(1, false, packages.ThenRestart, pkg("web", "2"))
			r := l.done(1)
			if r.Seen == nil || r.Seen.Nonce != r.Nonce || r.Seen.PolicyChecks {
				t.Fatalf("seen: %+v, after order %s", r.Seen, r.Nonce)
			}
			if slices.Equal(r.Seen.Working, []signals.Subject{site}) != works || slices.Equal(r.Seen.Unchecked, []string{"web.service"}) == works {
				t.Errorf("seen: %+v", r.Seen)
			}
		})
	}
}

// A server up to 0.3.1 would take a trouble for a failure.
func TestAHintIsReportedAsNoTrouble(t *testing.T) {
	var o converge.Observed
	o.Update.Hints = []signals.Hint{{Subject: signals.Subject{Kind: signals.Requests, Name: "GET /\x1b[2J"}, Nonce: "r1-1"}}
	r := agent.Describe(converge.Journal{}, o, 0, converge.Action{})
	if len(r.Hints) != 1 || r.Hints[0].Name != "GET /?[2J" || len(r.Troubles) > 0 {
		t.Errorf("hints: %+v, troubles: %+v", r.Hints, r.Troubles)
	}
}
