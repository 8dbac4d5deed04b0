package ui

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/server/attention"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func TestReadable(t *testing.T) {
	got := readable("done about 2026-12-20T19:48:03Z, over about 2026-12-24T20:48:03Z; 2 hosts")
	if want := "done about 2026-12-20 19:48:03 UTC, over about 2026-12-24 20:48:03 UTC; 2 hosts"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The overview offers the commands of a rollout that needs attention.
func TestHeldHasButtons(t *testing.T) {
	held := view.RolloutOf(explain.Status{ID: "r1", Phase: rollout.PhaseRunning, Hold: "a crash", Current: true}, time.Now())
	needs, _ := attention.OfFleet(api.Overview{}, attention.Findings{Rollouts: []api.Rollout{held}})
	overview := overviewView{Overview: api.Overview{Needs: needs}, Items: []attentionItem{attentionOf(needs[0])}}
	for role, want := range map[httpapi.Role]string{httpapi.Operator: "resume pause revert abort", httpapi.Viewer: ""} {
		if got := commandsOn(renderFor(t, "now", role, overview)); got != want {
			t.Errorf("role %s is offered %q, want %q", role, got, want)
		}
	}
}
