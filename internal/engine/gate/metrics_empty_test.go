package gate_test

import (
	"math"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/gate/gatetest"
)

// A batch is empty when no host had traffic, or when the store returned no series.
func TestShiftIgnoresBatchesWithoutPatchedHosts(t *testing.T) {
	batches := gatetest.Metric(1, 200, 2)
	want := gate.Shift(batches, 1.1)
	for name, empty := range map[string]gate.Batch{
		"no samples":   {},
		"control only": {Control: []gate.Sample{{Host: "h1", Before: 1, After: 1}}},
	} {
		if got := gate.Shift([]gate.Batch{empty}, 1.1); got != 0 {
			t.Errorf("%s: log E = %v, want 0", name, got)
		}
		if got := gate.Shift(append([]gate.Batch{empty}, batches...), 1.1); math.Abs(got-want) > 1e-9 {
			t.Errorf("%s, before real batches: log E = %v, want %v", name, got, want)
		}
	}
}
