package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// transaction is what one install order changes on a host. Change i is unit i of the plan.
type transaction struct {
	nonce, rollout string
	plan           *converge.Plan
	changes        []change
	began          time.Duration // when it was last prepared
}

type change struct {
	packages.Package
	old     string
	applied bool
}

func (t transaction) applied() bool {
	return slices.ContainsFunc(t.changes, func(c change) bool { return c.applied })
}

// transaction returns that of an install order. It exists while the journal lists the order as installed.
func (p *hostPackages) transaction(nonce string) *transaction {
	return &p.transactions[slices.IndexFunc(p.transactions, func(t transaction) bool { return t.nonce == nonce })]
}

// planOf returns the plan of a set, or nil if the set was undone before the last preparation.
func (p *hostPackages) planOf(set converge.InstalledSet) *converge.Plan {
	for _, t := range p.transactions {
		if t.nonce == set.Nonce {
			return t.plan
		}
	}
	return nil
}

// hasSet reports whether the host has a package that the rollout installed.
func (h *host) hasSet(r *rollout.Rollout) bool {
	return h.pkgs != nil && r != nil && slices.ContainsFunc(h.pkgs.transactions, func(t transaction) bool { return t.rollout == r.ID && t.applied() })
}

// prepareUpdate completes the result of a Prepare for a packages order.
func (h *host) prepareUpdate(s *shard, a converge.Action, now time.Duration) {
	var err error
	order, p, ready := a.Update.Order, h.pkgs, &h.m.ready
	switch {
	case order.Undo:
		err = p.planUndo(&ready.Update, h.j.Installed, order, h.j.Desired.DowngradeData)
	case p == nil || p.offered == nil || p.offered.Digest() != order.Set:
		s.fail("host %s: the server did not send the set of %s", h.id, order)
	case p.repository.ReleasePackage != "" && p.offered.Platform != p.platform(): // as released agents do
		err = fmt.Errorf("the package set is for %s, but the host runs %s", p.offered.Platform, p.platform())
	default:
		t := p.resolve(s.at(now))
		t.nonce, t.rollout, t.began = a.Nonce, h.j.Desired.Rollout, now
		for i := range t.plan.Units {
			if u := &t.plan.Units[i]; packages.LatestKernel(h.kernel.Release, u.Packages) != h.kernel.Release {
				u.Kernel, ready.Update.Kernel = true, packages.LatestKernel(cmp.Or(ready.Update.Kernel, h.kernel.Release), u.Packages)
			}
		}
		p.keep(t, h.j.Installed)
		if h.lone != nil && !ready.Out {
			h.noteDeadServices(now)
		}
		if ready.Update.Plan, ready.Update.Nothing = t.plan, len(t.changes) == 0; len(t.changes) > 0 && !ready.Out && h.broken(now) {
			ready.Code, err = reason.UnhealthyBefore, errors.New("the host is unhealthy before the update: "+noAnswer)
		}
	}
	if err != nil {
		ready.Not = err.Error()
	}
}

// keep stores a prepared transaction, and forgets those that can no longer be undone.
func (p *hostPackages) keep(t transaction, installed []converge.InstalledSet) {
	p.transactions = append(slices.DeleteFunc(p.transactions, func(old transaction) bool {
		return !slices.ContainsFunc(installed, func(i converge.InstalledSet) bool { return i.Nonce == old.nonce })
	}), t)
	p.leftOut, p.expires = t.plan.LeftOut, 0
}

// resolve returns the largest part of the offered set that the host can install.
func (p *hostPackages) resolve(now time.Time) transaction {
	t := transaction{plan: &converge.Plan{}}
	for _, wanted := range p.offered.Packages {
		out := packages.LeftOut{Packages: []packages.Package{wanted}}
		switch block, blocked := p.localBlock(wanted); {
		case !p.older(wanted.Name, wanted.Version):
			out.Code = reason.PackageNotNeeded
		case blocked:
			out.Code, out.Detail = reason.PackageHeld, block.Detail
		case slices.Contains(p.faults.Held, wanted.Name):
			out.Code, out.Detail = reason.PackageHeld, "the package is excluded by the host"
		case !p.mirror(now).offers(wanted):
			out.Code, out.Detail = reason.PackageNotOffered, wanted.String()+" is not in the host's archives"
		case p.faults.DiskFull:
			out.Code, out.Detail = reason.PackageNoSpace, "not enough free space in /var"
		default:
			t.changes = append(t.changes, change{Package: wanted, old: p.version(wanted.Name)})
			t.plan.Units = append(t.plan.Units, p.unitOf(wanted))
			continue
		}
		t.plan.LeftOut = append(t.plan.LeftOut, out)
	}
	return t
}

// unitOf returns the unit of an update. Released agents know no data stores.
func (p *hostPackages) unitOf(wanted packages.Package) converge.PlanUnit {
	unit := converge.PlanUnit{Packages: []packages.Package{wanted}, Sources: []string{wanted.Name}}
	if !p.faults.Released {
		unit.NoteData(nil, wanted.Name, p.version(wanted.Name), wanted.Version)
	}
	return unit
}

// planUndo fills in the work of an undo order, newest first. It fails if a later update has changed
// one of its packages, or if all of them are irreversible.
func (p *hostPackages) planUndo(out *converge.PreparedUpdate, installed []converge.InstalledSet, order packages.Order, downgradeData bool) error {
	var all []converge.Work
	changedBy := map[string]string{} // package name to the later set
	for _, set := range slices.Backward(installed) {
		t, work := p.transaction(set.Nonce), converge.Work{}
		plan := t.plan
		if downgradeData {
			plan = reversible(plan)
		}
		if w, changes := converge.UndoWork(set, plan, order); set.Set == order.Set {
			out.NoteStays(plan, w)
			if changes {
				work, all = w, append(all, w)
			}
		}
		for unit, c := range t.changes {
			switch undone := slices.Contains(work.Units, unit); {
			case undone && changedBy[c.Name] != "":
				return fmt.Errorf("a later update (set %.8s) changed %s again; revert that one first", changedBy[c.Name], c.Name)
			case !undone && c.applied:
				changedBy[c.Name] = set.Set
			}
		}
	}
	if len(all) == 0 && len(out.Stays) > 0 {
		return errors.New(out.WhyStays)
	}
	out.Undoes, out.Nothing = all, len(all) == 0
	return nil
}

// reversible returns a copy of a plan in which every unit can be undone.
func reversible(p *converge.Plan) *converge.Plan {
	units := slices.Clone(p.Units)
	for i := range units {
		units[i].Irreversible, units[i].Crossing = false, ""
	}
	return &converge.Plan{Units: units}
}

var errHookFails = errors.New("apt's hook DPkg::Pre-Invoke exited with status 1")

// stepFault returns the evidence about the result of a step.
func stepFault(err error) (f converge.Fault) {
	switch {
	case errors.Is(err, errHookFails):
		f.Symptom.Code = verdict.HostTrouble
	case err != nil:
		f.Symptom.Code = verdict.ScriptFailed
	}
	return f
}

// stepUpdate ends a step of an update, and returns what still runs replaced code.
func (h *host) stepUpdate(s *shard, u converge.Update, now time.Duration) (x converge.Outdated, err error) {
	p := h.pkgs
	if u.Step != converge.StepChange || p == nil {
		return x, nil
	}
	had, unhealthy := p.transaction(u.Of.Nonce).applied(), h.broken(now)
	for _, w := range u.Work() {
		t := p.transaction(w.Of.Nonce)
		for unit := range t.changes {
			c := &t.changes[unit]
			if c.applied != w.Undo || w.Units != nil && !slices.Contains(w.Units, unit) {
				continue
			}
			if w.Undo && p.faults.UndoFails || !w.Undo && p.faults.InstallFails {
				return x, errors.New("dpkg exited with status 1")
			}
			if !w.Undo && p.faults.HookFails {
				return x, errHookFails
			}
			version := c.old
			if c.applied = !w.Undo; c.applied {
				version = c.Version
				h.drawDefect(s, c.Name, version)
			}
			if s.w.answers != nil && s.w.check != nil {
				s.changes = append(s.changes, PackageChange{int(h.i), c.Name, p.version(c.Name), version, w.Undo, u.Nonce, unhealthy, s.at(now), t.rollout, p.lacks(c.Name, version)})
			}
			h.install(s, c.Name, version, now)
			if h.parts != nil && packages.KernelIn(c.Package) != "" { // as the agent tells the boot loader
				h.standard = u.Fallback(h.kernel.Release)
			}
			x.Reboot = x.Reboot || c.Name == "libc6"
		}
	}
	if !u.Undo && !had {
		s.reached(h, now)
	}
	if h.parts != nil && u.Then == packages.ThenNothing {
		h.restartedFor = 0
	}
	x.Restart = []string{h.unit()}
	return x, nil
}
