package sim

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// TestServerKills kills the server 1,000 times, at any point of 250 rolling reboots. The checker looks
// at budgets, and at orders that are carried out twice; in the end every host runs the kernel, and works.
func TestServerKills(t *testing.T) {
	const each = 4
	runs := 250
	if raceEnabled {
		runs = 25
	}
	struck := 0
	for seed := range uint64(runs) {
		random := rand.New(rand.NewPCG(seed, 2))
		o := Options{Fleet: Generated(20), Seed: seed, Check: true, Horizon: 100 * time.Hour,
			Policy: "name: x\ntarget: {kernel: 6.1.0-56-amd64}\nwaves: [{size: 1, soak: 10m}, {size: 100%}]\nbudgets: [{name: racks, groupBy: zone, unavailable: 1}]\nunavailable: 3\n"}
		for range each {
			o.Faults = append(o.Faults, fault(t, fmt.Sprintf("server-crash@%ds+%ds", random.IntN(90*60), random.IntN(600))))
		}
		w := begun(t, o)
		w.plant()
		w.loop()
		w.finish()
		for _, f := range o.Faults {
			if f.At < w.out.Ended {
				struck++
			}
		}
		for _, b := range w.out.Broken {
			t.Errorf("seed %d: broken: %s", seed, b)
		}
		if r := w.state.Rollouts()[0]; r.Phase != rollout.PhaseComplete {
			t.Errorf("seed %d: the rollout is %s %s", seed, r.Phase, r.Hold)
		}
		for i := range w.hosts {
			if h := &w.hosts[i]; !h.serves() || h.kernel.Release != "6.1.0-56-amd64" {
				t.Errorf("seed %d: in the end host %s runs %s, and works: %t", seed, h.id, h.kernel.Release, h.serves())
			}
		}
	}
	t.Logf("%d of %d kills came before the end of a rollout", struck, runs*each)
	if struck < runs*each*9/10 {
		t.Error("too few")
	}
}
