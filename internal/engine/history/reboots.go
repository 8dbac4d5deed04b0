package history

import (
	"cmp"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// rebootTimes measures ordered reboots, from the last report before one to the return to rotation.
// That leaves out the drain and the installation, which do not depend on the way.
type rebootTimes struct {
	started map[fleet.HostID]rebootStart
	// fastest has the shortest firmware reboot of each class in seconds, so that one slow host inflates no saving.
	fastest map[state.BootClass]int32
}

type rebootStart struct {
	nonce string
	seq   uint64
	at    int64
}

func (t rebootTimes) noteFirmware(h *inventory.HostStatus, seconds int32) {
	if seconds > 0 {
		class := state.BootClassOf(h.Labels, h.Report.Facts)
		t.fastest[class] = min(seconds, cmp.Or(t.fastest[class], seconds))
	}
}

// observeReboot records each successful reboot once: a firmware reboot as a baseline, another one with its saving.
func (o *Observer) observeReboot(h *inventory.HostStatus, d *state.Host) {
	r := &h.Report
	if d.Act == nil || h.Restored {
		return
	}
	b, start := d.Act.Rebooted(r), o.reboots.started[h.ID]
	switch r.Phase {
	case wire.PhaseDraining, wire.PhasePerforming:
		// This phase continues after a soft reboot. Those reports have a way, or are an agent's first and have no BootWays.
		if b.Way == "" && r.BootWays.Known() && (start.nonce != d.Act.Nonce || start.seq != r.Seq) {
			o.reboots.started[h.ID] = rebootStart{d.Act.Nonce, r.Seq, o.now}
		}
		return
	case wire.PhaseWarming, wire.PhaseApplied, wire.PhaseIdle:
		delete(o.reboots.started, h.ID)
	default:
		return
	}
	if b.Way == "" || o.member(h.ID).Rebooted == checksum(b.Nonce) {
		return
	}
	slot := o.slots[h.ID]
	m, took := o.edit(slot), int32(o.now-start.at)
	m.Rebooted = checksum(b.Nonce)
	once := b.Code != reason.SoftRebootFailed && (r.UpdateResult == nil || r.UpdateResult.Installations <= 1)
	timed := once && start.nonce == b.Nonce
	switch {
	case b.Way == wire.BootFirmware && timed:
		m.FirmwareS = took
		o.reboots.noteFirmware(h, took)
	case b.Way == wire.BootKexec || b.Way == wire.BootSoft:
		iv := Interval{Member: slot, Kind: UntimedReboot, From: o.now, Until: o.now, Since: o.now, Count: 1, Note: string(b.Way) + " reboot in rollout " + d.Rollout}
		if baseline := cmp.Or(m.FirmwareS, o.reboots.fastest[state.BootClassOf(h.Labels, r.Facts)]); timed && baseline > 0 {
			iv.Kind, iv.Value = ShortReboot, int64(baseline-took)
		}
		o.add(m, iv)
	}
}
