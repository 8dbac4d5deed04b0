package view

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/policy"
)

func TestOnlyUpdatesAndRestartsTakeHostsWithoutCrashDetection(t *testing.T) {
	container := api.Host{ID: "a", Mode: api.ModeAct, Report: &api.Report{Mode: api.ModeAct, Blind: "no kernel log"}}
	for target, want := range map[string]int{"{packages: all}": 0, "{restart: needed}": 0, "{live: fix}": 1} {
		p, err := policy.Parse([]byte("name: p\nunavailable: 1\nwaves: [{size: 100%}]\ntarget: " + target))
		if err != nil {
			t.Fatal(err)
		}
		if got := PlanOf(p, []api.Host{container}, nil, 0, nil, time.Time{}).Blocked; got != want {
			t.Errorf("%s: %d hosts are blocked, want %d", target, got, want)
		}
	}
}
