package contact

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// LockHost is the host without an agent that a group knows by a name, "" for none.
func (d *Directory) LockHost(group, name string) fleet.HostID {
	for id, h := range d.agentless {
		if h.reg.Name == name && h.status.Labels[enrol.LabelLockGroup] == group {
			return id
		}
	}
	return ""
}

// Away says that the host has leave to reboot, or is about to get it.
func (h *Host) Away() bool { return h.reserved || !h.reg.Locked.IsZero() }

// OutOf names the hosts of a group that have leave to reboot.
func (d *Directory) OutOf(group string) []string {
	var out []string
	for _, h := range d.agentless {
		if h.status.Labels[enrol.LabelLockGroup] == group && h.Away() {
			out = append(out, h.reg.Name+since(h.reg.Locked))
		}
	}
	slices.Sort(out)
	return out
}

func since(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return " since " + humanize.Time(t.UTC())
}

// speakFor reports for a host without an agent what is known of it. It is in observe mode,
// so that it speaks for no other host's kernel.
func (c *Roster) speakFor(h *Host) {
	r := wire.Report{Version: wire.Version, Host: h.reg.Host, Name: h.reg.Name, Boot: "unknown", Mode: fleet.ModeObserve, Phase: wire.PhaseIdle,
		Reason: "no agent; the host requests its reboots through FleetLock"}
	if h.Away() {
		r.Phase, r.Out, r.Reason = wire.PhasePerforming, true, "holds a reboot slot"+since(h.reg.Locked)
	}
	h.told, h.seen = c.loop.LastTurn(), c.loop.LastTurn()
	c.loop.TakeReport(h, &r, h.seen)
}

// Vouch keeps hosts without an agent from counting as silent: they speak only when they reboot.
func (c *Roster) Vouch(now time.Time) {
	for id, h := range c.agentless {
		h.seen = now
		c.inventory.Vouch(id, now)
	}
}

// Reserve notes whether a host without an agent is getting leave to reboot, which the store may not have yet.
func (c *Roster) Reserve(h *Host, reserved bool) {
	h.reserved = reserved
	c.speakFor(h)
	c.loop.Wake()
}
