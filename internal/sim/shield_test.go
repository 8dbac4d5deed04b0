package sim

import (
	"testing"

	"github.com/afloat-project/afloat/internal/engine/rollout"
)

func TestShield(t *testing.T) {
	const policy = "name: s\ntarget: {shield: 'rds,tipc'}\nunavailable: 10%\nwaves: [{size: 5, soak: 30m}, {size: 100%, soak: 30m}]\n"
	res := mustRun(t, Options{Policy: policy, Fleet: Generated(100), Seed: 1, Check: true})
	if res.Phase != rollout.PhaseComplete || res.Running != 100 {
		t.Errorf("%s (%s, hold %q), %d hosts have the blocks", res.Phase, res.Reason, res.Hold, res.Running)
	}
	res = mustRun(t, Options{Policy: policy, Fleet: Generated(100), Seed: 1, Check: true, Faults: []Fault{fault(t, "oops-on-apply:100%")}})
	if res.Phase != rollout.PhaseReverted || res.Running != 0 || res.Counted == 0 || res.Exposed > 5 {
		t.Errorf("with crashes: %s (%s, hold %q), %d had the blocks, %d still have", res.Phase, res.Reason, res.Hold, res.Exposed, res.Running)
	}
}
