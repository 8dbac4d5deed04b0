package control

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// suspect is a change that a host had when it crashed.
type suspect struct {
	*rollout.Rollout
	// inKernel is set if the change is code that runs in the kernel.
	inKernel bool
	// watched is set during the rollout's waves and the host's watch period, and for kernel code that
	// is held for an earlier crash of the host.
	watched bool
}

// Blame returns the rollouts that a crash counts against: every change under watch that could cause it.
//
//   - A host that never returns from an order counts against that order alone.
//   - Kernel code that is known to be bad, and is being reverted, explains any crash.
//   - Held kernel code with which the host has crashed before clears the changes that came after that crash.
//   - Older kernel code is a suspect only if no kernel code is under watch.
//   - Other changes are suspects unless kernel code explains the evidence: any for an oops, and code
//     under watch for a panic.
func Blame(s *state.State, h *state.Host, report *wire.Report, c gate.Crash) (ids []string) {
	if c.Kind == wire.CrashLost && hasForwardOrder(h) {
		return []string{h.Rollout}
	}
	all := withoutLatecomers(suspects(s, h, report, c), h, c)
	var kernel, watchedKernel bool
	for _, x := range all {
		if x.inKernel && x.Phase == rollout.PhaseReverting && x.StoppedBy != "" {
			return []string{x.ID}
		}
		if x.inKernel {
			kernel, watchedKernel = true, watchedKernel || x.watched
		}
	}
	if len(all) > 0 && all[0].inKernel && followsOops(report, c) {
		return []string{all[0].ID}
	}
	explained := kernel && c.Kind == wire.CrashOops
	if c.Kind == wire.CrashPanic {
		explained = watchedKernel
	}
	for _, x := range all {
		counts := x.watched && !explained
		if x.inKernel {
			counts = x.watched || !watchedKernel
		}
		if counts {
			ids = append(ids, x.ID)
		}
	}
	return ids
}

// hasForwardOrder reports whether a host's last order is an action of a rollout, and no revert.
func hasForwardOrder(h *state.Host) bool { return !h.Adopted() && h.Act != nil && !h.Act.WayBack }

// withoutLatecomers drops the changes that a host has got while it was already crashing with held kernel code.
func withoutLatecomers(all []suspect, h *state.Host, c gate.Crash) []suspect {
	return slices.DeleteFunc(slices.Clone(all), func(later suspect) bool {
		crashedBefore := func(o gate.Crash) bool { return o.Host == c.Host && o.Signed() && o.At.Before(h.HadSince(later.ID, c)) }
		return slices.ContainsFunc(all, func(x suspect) bool {
			heldKernelCode := x.inKernel && x.Held()
			return x.Rollout != later.Rollout && heldKernelCode && slices.ContainsFunc(x.Crashed[x.Pardoned:], crashedBefore)
		})
	})
}

// suspects returns the changes that a host had when it crashed: the live patch, and then the newest first.
func suspects(s *state.State, h *state.Host, report *wire.Report, c gate.Crash) (all []suspect) {
	add := func(r *rollout.Rollout, inKernel bool) {
		recent := c.At.Sub(h.HadSince(r.ID, c)) <= r.Policy.Gate.Crashes.Cap.Within
		repeats := inKernel && r.Held() && slices.ContainsFunc(r.Crashed[r.Pardoned:], func(o gate.Crash) bool { return o.Host == c.Host })
		all = append(all, suspect{r, inKernel, recent || repeats || !r.PastItsWaves()})
	}
	patch := culprit(s, h, c.Live, c.Off)
	if patch != nil {
		add(patch, true)
	}
	for p := range h.Places() {
		switch r := s.Rollout(p.Rollout); {
		case r == nil || r == patch || r.Phase == rollout.PhaseReverted:
		case p.Act == nil && !r.Policy.Target.Disrupts(): // a live patch that was not loaded
		case p.Leased && p.Act == nil:
		case p.Leased && p.Act.WayBack:
			if p.Phase == rollout.Reverting && c.Signed() && changesKernel(s, h, p, report) {
				add(r, true)
			}
		case p.Leased && p.Phase.Acted(), !p.Leased && s.Stands(h, p, report):
			add(r, changesKernel(s, h, p, report))
		}
	}
	return all
}

// changesKernel reports whether the change of a place is code that runs in the host's kernel.
func changesKernel(s *state.State, h *state.Host, p state.Place, report *wire.Report) bool {
	r := s.Rollout(p.Rollout)
	if len(r.Sets) == 0 {
		part := p.Act.Part()
		return r.Policy.Target.Kind().PatchesKernel || part == state.KernelPart || part == state.MachinePart
	}
	var pick packages.Pick
	if x := h.InstallOf(r.ID); x != nil {
		pick = x.Pick
	} else if p.Act != nil {
		pick = p.Act.Pick
	}
	// A kernel that is only installed does not run, and one that another rollout has booted is that rollout's.
	ownsBoot := s.Owner(h, state.KernelPart).Since.Before(p.Started)
	picked := pick.In(r.AllSets())
	return slices.ContainsFunc(picked.Install, func(i int) bool {
		entry := picked.Entries[i]
		if !packages.BringsKernel(entry.Name) {
			return packages.BringsModule(entry.Name)
		}
		// A later kernel may be pending while this one runs, or may have come with a later update.
		brought, running := packages.KernelIn(entry.Package), report.Kernel.Release
		superseded := kernel.Supersedes(running, brought)
		runs := (report.Pending.Kernel == "" && !superseded) || brought == running
		return (ownsBoot && runs) || p.Phase.Acting()
	})
}

// mayHaveFaulted reports whether a rollout would be blamed for a fault of a host's kernel.
func (t *turn) mayHaveFaulted(r *rollout.Rollout, id fleet.HostID, at time.Time) bool {
	h, seen := t.State.Decided(id), t.Inventory.Host(id)
	return seen != nil && slices.Contains(Blame(t.State, h, &seen.Report, gate.Crash{Kind: wire.CrashOops, Live: h.Live, At: at}), r.ID)
}
