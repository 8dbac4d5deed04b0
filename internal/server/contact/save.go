package contact

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store"
)

// While more than manyUnsaved reports wait for the store, one that only shows progress waits for up to
// progressLife. The next one usually replaces it by then, which saves a synced write.
const (
	manyUnsaved  = 10
	progressLife = 5 * time.Second
)

// onlyProgress reports whether a report of this age is a recent step of an order, without evidence
// that a host could fail to repeat. The rollout log records the step anyway.
func onlyProgress(r *wire.Report, age time.Duration) bool {
	_, acting := inventory.ActionPhase(r.Phase)
	underWay := acting || r.Phase == wire.PhaseApplying
	return underWay && age < progressLife && len(r.Crashes) == 0 && r.Going == ""
}

// SaveReports writes what hosts said last, a few a second: the
// newest of each is enough, and a lost one is told again.
func (c *Roster) SaveReports(now time.Time) {
	if c.storeHold() != "" {
		return
	}
	for id := range c.store.Failures.TakeLostReports() {
		if c.hosts[id] != nil {
			c.unsaved[id] = true
		}
	}
	busy := len(c.unsaved) > manyUnsaved
	for id := range c.unsaved {
		h := c.hosts[id]
		if busy && c.machines[id] == nil && onlyProgress(&h.status.Report, now.Sub(h.told)) {
			continue
		}
		if !c.store.RoomForReport() || !c.saves.Take("", 1, now) {
			return
		}
		if err := c.store.SaveReport(c.lastReport(h)); err != nil {
			c.log.Warn("cannot save the host's report", "host", id, "err", err)
			return
		}
		delete(c.unsaved, id)
	}
}

// lastReport returns what is stored of a host beside its registration.
func (c *Roster) lastReport(h *Host) store.LastReport {
	return store.LastReport{At: h.told, Report: h.status.Report, OfflineSince: h.offlineSince, SharedSince: c.SharedSince(h.reg.Host), FalseCrashes: h.falseCrashes, Copies: h.copies}
}

// NoteOffline has a host's report stored again when the host has gone offline or come back.
func (c *Roster) NoteOffline(h *Host, now time.Time) {
	since := c.LastKnownOnline(h)
	if now.Sub(since) <= inventory.OfflineAfter {
		since = time.Time{}
	}
	if !h.told.IsZero() && !h.reg.Agentless() && !since.Equal(h.offlineSince) {
		h.offlineSince, c.unsaved[h.reg.Host] = since, true
	}
}

// SaveAll stores every report at once, for a simulated server that is about to restart.
func (c *Roster) SaveAll(now time.Time) error {
	for _, h := range c.hosts {
		if !h.HasReported() {
			continue
		}
		c.NoteOffline(h, now)
		if err := c.store.SaveReport(c.lastReport(h)); err != nil {
			return err
		}
	}
	return nil
}

// SkipSave leaves a simulated host's last report to SaveAll.
func (c *Roster) SkipSave(id fleet.HostID) { delete(c.unsaved, id) }

// Unsaved counts the hosts whose last report is not in the store.
func (c *Roster) Unsaved() int { return len(c.unsaved) }
