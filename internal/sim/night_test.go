package sim

import (
	"fmt"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// TestNight lets fleets live for two weeks of reboots, power cuts, a server
// that restarts, and a bad patch: the fix stays on, and the bad patch does not.
func TestNight(t *testing.T) {
	if raceEnabled {
		t.Skip("make test plays it without the race detector")
	}
	for _, hosts := range []int{10, 30, 300} {
		for seed := range uint64(2) {
			n, err := Night(seed, hosts)
			if err != nil {
				t.Fatal(err)
			}
			if n.LostFix != 0 || n.FalseReverts != 0 || n.BadPatch != rollout.PhaseReverted || len(n.Broken) > 0 {
				t.Errorf("seed %d: %s %v", seed, n, n.Broken)
			}
			if seed == 0 {
				fmt.Println(n)
			}
		}
	}
}

// TestNightNeedsTheRebootRule: it fails where every boot that nobody announced is a crash.
func TestNightNeedsTheRebootRule(t *testing.T) {
	n, err := night(0, 30, true)
	if err != nil {
		t.Fatal(err)
	}
	if n.FalseReverts == 0 || n.LostFix == 0 {
		t.Errorf("%s, want the fix taken off", n)
	}
}
