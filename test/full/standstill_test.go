package full

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
)

// standstill detects a rollout that has stopped or ended, with no host in progress.
type standstill struct {
	last  api.Rollout
	since time.Time
}

// standstillLimits leave time for a hold to end, and for a finished rollout to admit a late host.
var standstillLimits = map[api.RolloutState]time.Duration{
	api.RolloutHeld: 3 * time.Minute, api.RolloutComplete: 3 * time.Minute, api.RolloutIncomplete: 3 * time.Minute,
	api.RolloutPaused: time.Minute, api.RolloutAborted: time.Minute, api.RolloutReverted: time.Minute,
}

// lasts records the rollout's status, and reports whether it has stood still for longer than its state's limit.
func (s *standstill) lasts(r api.Rollout, now time.Time) bool {
	if r.State != s.last.State || !maps.Equal(r.Phases, s.last.Phases) {
		s.last, s.since = r, now
	}
	atRest := []api.HostPhase{api.HostWaiting, api.HostSoaking, api.HostDone, api.HostFailed, api.HostReverted}
	for phase, hosts := range r.Phases {
		if hosts > 0 && !slices.Contains(atRest, api.HostPhase(phase)) {
			return false
		}
	}
	limit, stopped := standstillLimits[r.State]
	return stopped && now.Sub(s.since) > limit
}

func TestSmokeStandstill(t *testing.T) {
	var s standstill
	for _, step := range []struct {
		minute int64
		state  api.RolloutState
		phase  api.HostPhase
		want   bool
	}{
		{0, api.RolloutRunning, api.HostSoaking, false},
		{10, api.RolloutRunning, api.HostSoaking, false},
		{11, api.RolloutHeld, api.HostRebooting, false},
		{20, api.RolloutHeld, api.HostRebooting, false},
		{21, api.RolloutHeld, api.HostFailed, false},
		{23, api.RolloutHeld, api.HostFailed, false},
		{25, api.RolloutHeld, api.HostFailed, true},
		{26, api.RolloutReverted, api.HostFailed, false},
		{28, api.RolloutReverted, api.HostFailed, true},
	} {
		r := api.Rollout{State: step.state, Phases: map[string]int{string(step.phase): 1}}
		if got := s.lasts(r, time.Unix(60*step.minute, 0)); got != step.want {
			t.Errorf("got %t at %+v", got, step)
		}
	}
}
