package history

import (
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// After a soft reboot, the new agent reports the same boot and phase. That must not restart the measurement.
func TestSoftRebootIsTimedFromBeforeIt(t *testing.T) {
	began := time.Unix(1e9, 0)
	o := &Observer{Recorder: NewRecorder(began), reboots: rebootTimes{map[fleet.HostID]rebootStart{}, map[state.BootClass]int32{{}: 100}}}
	h, d := &inventory.HostStatus{}, &state.Host{Act: &state.Act{Nonce: "n"}}
	h.ID = "h"
	o.Join(h.ID, nil)
	ways, soft := wire.BootWays{Soft: true}, &wire.Rebooted{Nonce: "n", Way: wire.BootSoft}
	for i, r := range []wire.Report{
		{Phase: wire.PhasePerforming, BootWays: ways}, // installing
		{Phase: wire.PhasePerforming, BootWays: ways}, // about to reboot
		{Phase: wire.PhasePerforming},
		{Phase: wire.PhasePerforming, BootWays: ways, Rebooted: soft},
		{Phase: wire.PhaseApplied, BootWays: ways, Rebooted: soft},
		{Phase: wire.PhaseApplied, BootWays: ways, Rebooted: soft},
	} {
		o.Advance(began.Add(time.Duration(i) * 10 * time.Second))
		h.Report = r
		h.Report.Seq = uint64(i)
		o.observeReboot(h, d)
	}
	var saved []int64
	if err := o.Snapshot().Each(0, Open, func(iv *Interval) { saved = append(saved, iv.Value) }); err != nil || !slices.Equal(saved, []int64{70}) {
		t.Errorf("saved %v seconds (%v), want 70 once", saved, err)
	}
}
