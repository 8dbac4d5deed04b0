package hosthistory

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/changes"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Heard records the changes in a report. The event loop calls it while h still has the report before.
func (s *Service) Heard(f history.Fleet, h *inventory.HostStatus, r *wire.Report) {
	_ = task.Recover(s.cfg.Log, func() { // logged; a fault here must not stop rollouts
		if r.History == nil {
			s.infer(f, h, r)
		} else {
			s.accept(f, h, r)
		}
	})
}

func (s *Service) accept(f history.Fleet, h *inventory.HostStatus, r *wire.Report) {
	delete(s.inferring, h.ID)
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.cursorOf(h.ID)
	if r.History.After > last.Seq { // after a restore, the next orders ask for the earlier ones too
		return
	}
	for i := range r.History.Changes {
		c := &r.History.Changes[i]
		if c.Seq <= last.Seq {
			continue
		}
		e := s.describe(f, h, c)
		if e.Time = endOf(c, r, e.Time, last); c.Prev > last.Seq {
			e.addDetail("earlier changes are missing: the host no longer had them")
		}
		if !s.append(&e, changes.Size(c), f.Now) {
			return
		}
		last = last.after(&e)
	}
}

func (e *record) addDetail(text string) { e.Detail = strings.TrimPrefix(e.Detail+"; "+text, "; ") }

// endOf returns when a change ended. The host's wall clock counts only for an earlier boot. No host
// can date an entry before its last one, or in the future.
func endOf(c *wire.Change, r *wire.Report, now time.Time, last cursor) time.Time {
	ago := func(seconds float64) int64 { return now.Unix() - int64(min(max(seconds, 0), float64(now.Unix()))) }
	at := min(c.At, ago(r.UptimeS))
	if c.Boot == r.Boot {
		at = ago(r.UptimeS - c.UptimeS)
	}
	return time.Unix(min(max(at, last.At), now.Unix()), 0)
}

// Decided takes in a record before it is applied, also while the server replays its log.
func (s *Service) Decided(f history.Fleet, rec state.Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.origins.decided(f.State, rec); s.origins.revision != s.origins.saved {
		wait.Signal(s.wake)
	}
	for _, x := range rec.Successions { // neither machine can tell that it was part of a replacement
		d := f.State.Decided(x.Old)
		if d == nil || d.Act == nil {
			continue
		}
		c := wire.Change{Rollout: d.Rollout, Generation: d.Generation, Action: d.Act.Action, Outcome: wire.ChangeApplied, Detail: "host " + string(x.New) + " replaced host " + string(x.Old),
			Items: []wire.ChangeItem{{Kind: wire.ItemImage, To: d.Act.Name}}}
		for _, id := range []fleet.HostID{x.Old, x.New} {
			if h := f.Inventory.Host(id); h != nil {
				e := s.describe(f, &inventory.HostStatus{ID: x.Old}, &c)
				e.Host, e.HostName = string(id), h.Name
				s.append(&e, 0, f.Now)
			}
		}
	}
}

// describe returns the entry of a change that has ended now. The caller holds mu.
func (s *Service) describe(f history.Fleet, h *inventory.HostStatus, c *wire.Change) record {
	e := record{seq: c.Seq, HistoryEntry: api.HistoryEntry{Time: s.cfg.Clock.Shown(f.Now), Host: string(h.ID), HostName: h.Name, Outcome: api.HistoryOutcome(c.Outcome),
		Items: make([]api.HistoryItem, len(c.Items)), Restarted: c.Restarted, Reboots: c.Reboots, Rollout: c.Rollout, Detail: c.Detail}}
	for _, o := range c.Downtime {
		e.Downtime = append(e.Downtime, api.ServiceDowntime(o))
	}
	if c.Reboots > 0 {
		e.Reboot = cmp.Or(string(c.Way), "yes")
	}
	d := f.State.Decided(h.ID)
	if d != nil && d.Generation != c.Generation { // the host has a later order
		d = nil
	}
	reverted := revertedRollout(f.State, d, c)
	if reverted != "" {
		if e.Rollout = reverted; c.Outcome == wire.ChangeApplied {
			e.Outcome = api.HistoryReverted
		}
	}
	for i, x := range c.Items {
		e.Items[i] = describeItem(f.Inventory, d, x)
		redone := slices.ContainsFunc(c.Items[:i], func(y wire.ChangeItem) bool { // after the old version has failed
			return y.Undo && y.Kind == wire.ItemPackage && y.Name == x.Name && y.To == x.From
		})
		e.Items[i].Undo = x.Undo || reverted != "" && !redone
	}
	o := s.origins.of(f.State, e.Rollout)
	if e.Policy, e.RequestedBy, e.selector = o.Policy, o.By, o.Selector; reverted != "" {
		e.RequestedBy = o.revertedBy(e.Items)
	}
	return e
}

// describeItem adds what only the server knows. d has the change's order, or is nil.
func describeItem(v *inventory.Inventory, d *state.Host, x wire.ChangeItem) api.HistoryItem {
	item := api.HistoryItem{Kind: api.HistoryKind(x.Kind), Name: cmp.Or(x.Name, string(x.Kind)), Arch: x.Arch, Source: x.Source, From: x.From, To: x.To}
	switch x.Kind {
	case wire.ItemLive:
		name := func(digest string) string { return cmp.Or(v.Catalog[bundle.Digest(digest)].Manifest.Name, digest) }
		item.From, item.To, item.Source = name(x.From), name(x.To), x.To
	case wire.ItemModule, wire.ItemImage:
		if item.From = unknownVersion; d != nil && d.Act != nil && d.Act.Was != x.To {
			item.From = cmp.Or(d.Act.Was, unknownVersion)
		}
	}
	return item
}

// revertedRollout returns the rollout that a change takes back, or "". d has the change's order, or is nil.
func revertedRollout(s *state.State, d *state.Host, c *wire.Change) string {
	r := s.Rollout(c.Rollout)
	switch {
	case c.Outcome == wire.ChangeReverted:
		return c.Rollout
	case c.Action == wire.ActionLive && c.Outcome == wire.ChangeApplied:
		return revertedLivePatch(s, c)
	case d != nil && d.Act != nil && d.Act.WayBack:
		return c.Rollout
	case d != nil || r == nil || c.Outcome != wire.ChangeApplied:
		return ""
	}
	for _, x := range c.Items {
		leavesKernel := x.Kind == wire.ItemKernel && slices.Contains(r.Booted, x.From) && !slices.Contains(r.Booted, x.To)
		leavesModule := x.Kind == wire.ItemModule && x.To == r.Policy.Target.From
		liftsShield := c.Action == wire.ActionShield && x.To == ""
		if leavesKernel || leavesModule || liftsShield {
			return c.Rollout
		}
	}
	return ""
}

// revertedLivePatch is revertedRollout for a live patch. A host drops a reverted one also under the order of another rollout.
func revertedLivePatch(s *state.State, c *wire.Change) string {
	var from, to bundle.Digest
	for _, x := range c.Items {
		if x.Kind == wire.ItemLive {
			from, to = cmp.Or(from, bundle.Digest(x.From)), bundle.Digest(x.To)
		}
	}
	own := s.Rollout(c.Rollout)
	if own != nil && slices.Contains(own.Bundles, to) {
		return ""
	}
	for _, r := range slices.Backward(s.Rollouts()) {
		reverting := r.Phase == rollout.PhaseReverting || r.Phase == rollout.PhaseReverted
		if reverting && slices.Contains(r.Bundles, from) {
			return r.ID
		}
	}
	loadsAnother := own != nil && len(own.Bundles) > 0
	if to == "" || loadsAnother {
		return c.Rollout
	}
	return ""
}
