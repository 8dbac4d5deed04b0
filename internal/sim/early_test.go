package sim

import (
	"testing"

	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// A patch that kills hosts of a small fleet, whose crashes leave no sign, is stopped
// by the first of them.
func TestSilentDeathsStopASmallFleet(t *testing.T) {
	const p = "name: fix\ntarget: {live: fix}\nwaves: [{name: canary, size: 1%, soak: 1h}, {name: all, size: 100%}]\n" +
		"gate: {crashes: {cap: {excess: 1/1000, within: 24h}}, onInconclusive: continue}\n"
	var faults []Fault
	for _, text := range []string{"crash-on-apply:1/5", "no-sign:1"} {
		f, err := ParseFault(text)
		if err != nil {
			t.Fatal(err)
		}
		faults = append(faults, f)
	}
	for seed := range uint64(12) {
		res, err := Run(Options{Policy: p, Fleet: Generated(10), Seed: seed, Faults: faults, Check: true})
		if err != nil {
			t.Fatal(err)
		}
		if most := 2; res.Crashes > most || res.Crashes > 0 && res.Phase == rollout.PhaseComplete || len(res.Broken) > 0 {
			t.Errorf("seed %d: %s after %d hosts were killed, want at most %d and not complete %v", seed, res.Phase, res.Crashes, most, res.Broken)
		}
	}
}
