package control

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Reports do not show a module swap, so only the log can tell that a host had it before a newer rollout took it.
func TestResultCountsAHostThatANewerRolloutTook(t *testing.T) {
	l := newRebootLab(t, 3)
	l.v.Enrol("h1", "h1", fleet.Labels{"env": "prod", "first": "yes"}, fleet.ModeAct)
	swap := l.begin("name: swap\ntarget: {module: nvme, from: old}\nwaves: [{select: first=yes, soak: 5m}, {size: 100%, soak: 3h}]")
	l.tick(time.Hour)
	restart := l.begin("name: restart\nselect: first=yes\ntarget: {restart: app.service}\nwaves: [{size: 100%, soak: 5m}]")
	l.tick(time.Hour)
	l.wantPhase(restart, rollout.PhaseComplete)
	l.tick(3 * time.Hour)
	if got := l.s.Rollout(swap).Result; got == nil || got.Text != "3 of 3 done" {
		t.Errorf("result = %+v, want 3 of 3 done", got)
	}
}
