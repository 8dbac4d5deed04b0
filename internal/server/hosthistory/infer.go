package hosthistory

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/changes"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// unknownVersion stands for a version that neither the host nor the server knows.
const unknownVersion = "unknown"

// inference follows a change of a host whose agent keeps no history.
type inference struct {
	tracker changes.Tracker
	// order is the last one that the host was seen to have.
	order wire.Desired
	// expected is what a package order would change, until it has ended.
	expected []wire.ChangeItem
}

// infer records what the reports of an older agent show.
func (s *Service) infer(f history.Fleet, h *inventory.HostStatus, r *wire.Report) {
	if h.Report.Boot == "" {
		return
	}
	x := s.inferring[h.ID]
	if x == nil {
		x = &inference{}
		x.observe(f, h, &h.Report)
	}
	s.inferring[h.ID] = x
	if r.Protocol >= wire.UpdatesProtocol && len(r.Kinds) == 0 { // until the server answers, an agent sends only the fields of protocol 1
		return
	}
	ended := x.observe(f, h, r)
	if !x.tracker.Busy() {
		delete(s.inferring, h.ID)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range ended {
		e := s.describe(f, h, &c)
		if e.fingerprint = fingerprint(&c, r); c.Action == wire.ActionPackages {
			e.addDetail("inferred for an older agent, without dependencies and undone attempts")
		}
		// After a restart of the server, the stored report may be older than the history.
		if e.fingerprint != s.cursorOf(h.ID).Fingerprint {
			s.append(&e, changes.Size(&c), f.Now)
		}
	}
}

// fingerprint identifies a change by the state that it led to.
func fingerprint(c *wire.Change, r *wire.Report) uint64 {
	h := fnv.New64a()
	_, _ = fmt.Fprintln(h, c.Generation, c.Outcome, r.Boot, inventory.Enabled(r.Live), r.Vendor.Value().Level, r.Shield.Blocks()) // a hash takes every write
	return h.Sum64()
}

func (x *inference) observe(f history.Fleet, h *inventory.HostStatus, r *wire.Report) []wire.Change {
	first := x.tracker.Parts.Boot == ""
	if d := f.State.Decided(h.ID); d != nil && d.Generation == r.Generation && d.Generation != x.order.Generation {
		next := f.State.Desired(h.ID)
		if calledOff := x.tracker.Acting() && next.Nonce == ""; !calledOff { // the host finishes what it has begun
			x.order, x.expected = next, expectedPackages(f, h)
		}
	} else if first {
		x.order.Live = inventory.Enabled(r.Live)
	}
	o := changes.Observation{Report: r, Order: &x.order, Action: actionOf(&x.order, r, x.tracker.Acting())}
	if a := o.Action; a.Nonce != "" && !a.Active {
		if a.Done && !first {
			o.Packages = withoutLeftOut(x.expected, a, r.UpdateResult)
		}
		x.expected = nil
	}
	return x.tracker.Observe(o)
}

// actionOf returns what a report shows of an ordered action. begun is set if an earlier report has shown it.
func actionOf(d *wire.Desired, r *wire.Report, begun bool) changes.Action {
	a := changes.Action{Nonce: d.Nonce, Kind: d.Action, Object: d.Object(), Revert: d.Packages.Undo, Done: r.Nonce == d.Nonce}
	if r.Phase == wire.PhaseFailed {
		a.Failure = cmp.Or(r.Reason, "the host gave no reason")
	}
	a.Active = r.Phase == wire.PhasePerforming || r.Phase == wire.PhaseVerifying
	if interrupted := r.Phase == wire.PhaseWaiting || r.Phase == wire.PhaseDraining; interrupted && begun {
		a.Active = !a.Done
	}
	shown := a.Active || a.Done || a.Failure != ""
	switch {
	case d.Nonce == "" || !shown:
		return changes.Action{}
	case r.Restarts != nil && r.Restarts.Nonce == d.Nonce:
		a.Restarted = r.Restarts.Outcome.Restart
	case a.Done && d.Action == wire.ActionRestart:
		a.Restarted = []string{a.Object}
	}
	return a
}

// expectedPackages returns what a host's package order would change. Only the host knows the versions that an undo restores.
func expectedPackages(f history.Fleet, h *inventory.HostStatus) (items []wire.ChangeItem) {
	d := f.State.Decided(h.ID)
	r := f.State.Rollout(d.Rollout)
	if r == nil || d.Act == nil || d.Act.Action != wire.ActionPackages || !d.Phase.Acting() {
		return nil
	}
	order, list := d.Act.Packages, f.Inventory.Updates.List(h.Report.Updates.Digest)
	var entries []packages.Entry
	picked := d.Act.Pick.In(r.AllSets())
	for _, i := range picked.Install {
		entries = append(entries, packages.Entry{Package: picked.Entries[i].Package, Release: picked.Entries[i].Release})
	}
	if set := r.UsedSet(order.Set); d.Act.Pick == "" && set != nil {
		entries = set.Entries()
	}
	for _, p := range entries {
		source := p.Release.Source()
		spared := order.Only != "" && !order.Names(source)
		if p.Dependency || spared {
			continue
		}
		x := wire.ChangeItem{Kind: wire.ItemPackage, Name: p.Name, Arch: p.Arch, From: unknownVersion, To: p.Version}
		if source != p.Name {
			x.Source = source
		}
		if order.Undo {
			x.From, x.To = x.To, x.From
		} else if list != nil {
			i := slices.IndexFunc(list.Updates, func(u packages.Update) bool { return u.Compare(p.Package) == 0 })
			if i >= 0 && list.Updates[i].Installed != p.Version {
				x.From = list.Updates[i].Installed
			} else if d.Act.Pick == "" { // a whole set also has packages that the host does not need
				continue
			}
		}
		items = append(items, x)
	}
	return items
}

// withoutLeftOut returns the expected items that an order has carried out. result may be nil.
func withoutLeftOut(expected []wire.ChangeItem, a changes.Action, result *wire.UpdateResult) []wire.ChangeItem {
	switch {
	case a.Revert && a.Failure != "":
		return nil
	case result == nil:
		return expected
	case !a.Revert && !result.Changed:
		return nil
	}
	left := map[[2]string]bool{}
	for _, group := range result.LeftOut {
		for _, p := range group.Packages {
			left[[2]string{p.Name, p.Arch}] = true
		}
	}
	return slices.DeleteFunc(expected, func(x wire.ChangeItem) bool { return left[[2]string{x.Name, x.Arch}] })
}
