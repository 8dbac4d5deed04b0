package gate_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/gate/gatetest"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// TestShift: of harmless rollouts hardly any ever looks bad, whatever the load does, and of harmful
// ones nearly all do.
func TestShift(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for ten seconds")
	}
	share := func(hosts int, factor float64, runs uint64) float64 {
		n := 0
		for seed := range runs {
			batches := gatetest.Metric(seed, hosts, factor)
			for k := 1; k <= len(batches); k++ {
				if gate.Shift(batches[:k], 1) >= math.Log(100) {
					n++
					break
				}
			}
		}
		return float64(n) / float64(runs)
	}
	for _, hosts := range []int{20, 200} {
		if got := share(hosts, 1, 3000); got > 0.01 {
			t.Errorf("%d hosts: %.2f %% of harmless rollouts are reverted, want 1 %% at most", hosts, got*100)
		}
	}
	for _, tc := range []struct {
		hosts  int
		factor float64
		least  float64
	}{{20, 2, 0.8}, {200, 1.2, 0.9}, {200, 0.5, 0}} {
		got := share(tc.hosts, tc.factor, 300)
		t.Logf("%d hosts, %.1f times the metric: found in %.0f %%", tc.hosts, tc.factor, got*100)
		if got < tc.least || tc.factor < 1 && got > 0 {
			t.Errorf("want %.0f %%", tc.least*100)
		}
	}
}

func TestShiftAllowsTheRatio(t *testing.T) {
	if e := gate.Shift(gatetest.Metric(1, 200, 1.5), 1.6); e > math.Log(20) {
		t.Errorf("a rise of 50 %% is held against a limit of 60 %%: E=%.0f", math.Exp(e))
	}
	if e := gate.Shift(nil, 1.1); e != 0 {
		t.Errorf("nothing says %v", e)
	}
}

// TestOneWildValueHidesNothing: of a hundred hosts one without the patch has a value beyond all bounds.
func TestOneWildValueHidesNothing(t *testing.T) {
	batches := gatetest.Metric(1, 200, 2)
	for i := range batches {
		batches[i].Control[0].Before, batches[i].Control[0].After = 1e99, 1e99
	}
	if e := gate.Shift(batches, 1.1); e < math.Log(1000) {
		t.Errorf("twice the metric looks harmless beside one wild value: E=%.3g", math.Exp(e))
	}
}

// TestShiftAmongKinds: hosts of another kind, with a thousand times the latency, hide nothing.
func TestShiftAmongKinds(t *testing.T) {
	for _, others := range []int{0, 5, 15, 30, 45, 55} {
		for _, worse := range []float64{1, 1.5, 10} {
			random := rand.New(rand.NewPCG(1, uint64(others)))
			var b gate.Batch
			for i := range 200 {
				v := 0.01 * (0.9 + 0.2*random.Float64())
				if i%100 < others {
					v *= 1000
				}
				s := gate.Sample{fleet.HostID(fmt.Sprint("h", i)), v, v * (0.98 + 0.04*random.Float64())}
				if i%5 == 4 {
					s.After *= worse
					b.Patched = append(b.Patched, s)
				} else {
					b.Control = append(b.Control, s)
				}
			}
			if e := gate.Shift([]gate.Batch{b}, 1.2); (e > 10) != (worse > 1) {
				t.Errorf("%d %% of another kind, %.1f times the latency: log E is %.1f", others, worse, e)
			}
		}
	}
}
