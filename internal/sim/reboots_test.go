package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
)

const canaryHour = "name: fix\ntarget: {live: fix}\nwaves: [{name: canary, size: 1, soak: 1h}, {size: 100%}]\n"

// rebooted plays what owners do to a fleet that has the patch everywhere.
func rebooted(t *testing.T, seed uint64, hosts int, faults ...string) Result {
	t.Helper()
	o := Options{Policy: canaryHour, Fleet: Generated(hosts), Seed: seed, Horizon: 300 * time.Hour, Check: hosts < 100}
	for _, f := range faults {
		o.Faults = append(o.Faults, fault(t, f))
	}
	return mustRun(t, o)
}

// A patch that keeps every host from booting again is taken off those that are
// still up, although its rollout is complete by then. Hosts boot every 10 minutes, and
// half an hour passes until the first is missed.
func TestBrokenBootsRevert(t *testing.T) {
	for hosts, reboots := range map[int]string{10: "reboots@3h+10m", 30: "reboots@240h+10m", 300: "reboots@3h+10m"} {
		res := rebooted(t, 1, hosts, "breaks-next-boot", reboots)
		if res.Phase != rollout.PhaseReverted || res.Crashes > 6 || res.Running > 0 {
			t.Errorf("%d hosts: %s (%s, hold %q), %d lost, %d run it", hosts, res.Phase, res.Reason, res.Hold, res.Crashes, res.Running)
		}
	}
}

// What owners do, and what disks do, costs no other host its fix.
func TestOwnersAndDisksTakeNothingOff(t *testing.T) {
	for _, tt := range []struct {
		hosts  int
		faults []string
	}{
		{10, []string{"retires:2hosts@3h+10m", "reboots@5h+10m"}},
		{300, []string{"retires:10%@3h+10m"}},
		{300, []string{"never-returns:1/200", "reboots@3h+1m"}},
		{300, []string{"never-returns:1/200", "reboots@3h+1ms"}},
	} {
		for seed := range uint64(3) {
			t.Run(fmt.Sprint(tt.hosts, tt.faults, seed), func(t *testing.T) {
				res := rebooted(t, seed, tt.hosts, tt.faults...)
				if res.Phase != rollout.PhaseComplete || res.Running < tt.hosts*85/100 && res.Running < tt.hosts-2 {
					t.Errorf("%s (%s, hold %q), %d of %d run it", res.Phase, res.Reason, res.Hold, res.Running, res.Hosts)
				}
			})
		}
	}
}
