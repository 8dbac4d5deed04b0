package contact

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Heard folds one report in. Reports may come late or twice: within one boot
// Seq decides, which an agent never lets fall behind, not even by a restart.
func (c *Roster) Heard(id fleet.HostID, r wire.Report, now time.Time) {
	h := c.hosts[id]
	if h == nil || !h.reg.Revoked.IsZero() {
		c.log.Warn("ignored a report from an unknown or revoked host", "host", id)
		return
	}
	id, r.Host = h.reg.Host, h.reg.Host // one copy of the ID, which keeps no message in memory
	h.seen = now
	c.inventory.Heard(id, now)
	if h.status.Report.Boot == r.Boot && r.Seq < h.status.Report.Seq && !h.rewound(r, now) {
		return
	}
	h.late = nil
	if r.Generation != h.status.Report.Generation && c.aheadTooOften(id, r.Generation, now) {
		return
	}
	r.Crashes = c.edge.Quotas.NewCrashes(id, h.status.Report.Crashes, h.withoutFalseCrashes(r.Crashes), now)
	c.modules.Learn(&r, len(c.hosts), c.moduleDigests)
	c.shared.Share(&r, &h.status.Report)
	changed := differs(h.status.Report, r)
	c.loop.TakeReport(h, &r, now)
	if r.Updates.List != nil || r.Updates.Installed != nil { // hosts may have waited for it
		c.loop.Wake()
	}
	h.told = now
	h.noteCheck()
	if c.modules.Lacks(id, r.Modules.Digest, now) || c.inventory.Updates.Request(id, now) || c.inventory.Updates.RequestInstalled(id, now) || changed && len(r.Shield.Blocks()) > 0 { // the fix may be in
		c.Nudge(id)
	}
	if !changed {
		return
	}
	c.unsaved[id] = true
	if c.edge.Quotas.Lines.Take(string(id), 1, now) {
		c.log.Info("host reported a new state", "host", id, "phase", r.Phase, "generation", r.Generation, "reason", r.Reason)
	}
	c.loop.Wake()
}

// differs tells whether anything has changed that is to be saved and decided on at
// once. All else waits for the next look at the clock.
func differs(a, b wire.Report) bool {
	return !a.ModuleTrust.Equal(b.ModuleTrust) || !a.SelfCheck.Equal(b.SelfCheck) || !a.PublisherKeys.Equal(b.PublisherKeys) ||
		a.Boot != b.Boot || a.Phase != b.Phase || a.Generation != b.Generation ||
		a.Mode != b.Mode || a.Stopped != b.Stopped || a.Reason != b.Reason || a.Kernel != b.Kernel || !a.Updates.Equal(b.Updates) ||
		a.Code != b.Code || a.Health != b.Health || a.PolicyChecks != b.PolicyChecks || a.GuardsReverts != b.GuardsReverts || !a.UpdateResult.Equal(b.UpdateResult) ||
		a.BootWays != b.BootWays || a.Rebooted.Value() != b.Rebooted.Value() ||
		a.Facts != b.Facts || a.Vendor.Value() != b.Vendor.Value() || !a.Pending.Equal(b.Pending) || a.RestartRules != b.RestartRules || !a.Services.Equal(b.Services) || !a.Restarts.Equal(b.Restarts) || a.Down != b.Down || !wire.SameTroubles(a.Troubles, b.Troubles) ||
		!wire.SameHints(a.Hints, b.Hints) || !a.Seen.Equal(b.Seen) || !slices.EqualFunc(a.DrainStops, b.DrainStops, wire.DrainStop.Equal) ||
		!slices.Equal(a.Live, b.Live) || !slices.Equal(a.Crashes, b.Crashes) || !slices.Equal(a.Shield.Blocks(), b.Shield.Blocks()) ||
		a.Labels.String() != b.Labels.String() || a.Name != b.Name || a.Agent != b.Agent || a.Protocol != b.Protocol || a.Going != b.Going || a.OrderKey != b.OrderKey
}

// Beat takes a heartbeat.
func (c *Roster) Beat(id fleet.HostID, b wire.Beat, now time.Time) {
	h := c.hosts[id]
	if h == nil {
		return
	}
	h.seen = now
	if known := h.status.Report.Boot; known == "" || known == b.Boot { // a new boot must first report how the last one ended
		c.inventory.Heard(id, now)
	}
	c.beats++
	if m := c.machines[id]; m != nil {
		m.Beat(b.Boot, now)
		c.noteMachines(h, m)
	}
	if b.Boot != h.status.Report.Boot || b.Seq > h.status.Report.Seq {
		c.inventory.Behind(id)
	}
	if h.late != nil && h.late.still(b, now) {
		c.Heard(id, h.late.report, now)
	}
}

// aheadTooOften says that a host claims ever higher generations than it was told:
// each one would be a record in the log.
func (c *Roster) aheadTooOften(id fleet.HostID, generation uint64, now time.Time) bool {
	if generation <= max(c.state.Desired(id).Generation, 1) || c.edge.Quotas.Generations.Take(string(id), 1, now) {
		return false
	}
	c.log.Warn("report ignored: the host keeps reporting order generations that the server never issued", "host", id, "generation", generation)
	return true
}

// moduleDigests yields the digest of each host's loaded modules.
func (c *Roster) moduleDigests(yield func(string) bool) {
	for _, h := range c.hosts {
		if !yield(h.status.Report.Modules.Digest) {
			return
		}
	}
}
