package main

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/sim"
)

// undoing is a change that an operator has reverted, and that its host still has.
type undoing struct {
	delivery
	policy *standingPolicy
	since  time.Time
}

func (a *auditor) rollout(id string) (r api.Rollout) {
	if at := slices.IndexFunc(a.rollouts, func(r api.Rollout) bool { return r.ID == id }); at >= 0 {
		r = a.rollouts[at]
	}
	return r
}

func goesBack(r api.Rollout) bool {
	return r.State == api.RolloutReverting || r.State == api.RolloutReverted
}

// revertible returns the changes of the last two weeks that hosts still have, oldest first.
func (a *auditor) revertible() (all []delivery) {
	for _, d := range slices.Backward(a.deliveries) {
		if a.now().Sub(d.at) >= revertibleFor {
			break
		}
		switch r := a.rollout(d.rollout); {
		case !a.inEffect(d), !a.revertedAt[d.rollout].IsZero(), a.undone[d.partVersion], a.guilty[d.rollout], goesBack(r):
		case r.Ended && a.now().Sub(r.Finished) >= revertibleFor && strings.HasPrefix(r.Target, string(partPackages)):
			a.grant(lateHost)
		default:
			all = append(all, d)
		}
	}
	slices.Reverse(all)
	return all
}

// overwritten reports whether a later update has changed one of a rollout's packages again.
func (a *auditor) overwritten(rollout string) bool {
	return slices.ContainsFunc(a.deliveries, func(d delivery) bool {
		return d.rollout == rollout && d.part == partPackages && newer(a.agents.Updated(d.host, d.name), d.version)
	})
}

// checkReverts checks that each recent change offers a revert, and that the operator's reverts take effect.
func (a *auditor) checkReverts() {
	for _, d := range a.revertible() {
		if !slices.Contains(a.rollout(d.rollout).Acts, api.VerbRevert) {
			a.violated(reversible, "rollout %s cannot be reverted, although it brought %s less than two weeks ago", d.rollout, d.partVersion)
		}
	}
	a.undoing = slices.DeleteFunc(a.undoing, func(u undoing) bool { return !a.inEffect(u.delivery) })
	for _, u := range a.undoing {
		since, delays := u.since, append(a.delays(u.policy, u.host, true), a.truth[u.host].guarded)
		if a.overdue(since, within(runTakes), delays...) && !a.overwritten(u.rollout) {
			a.violated(reversible, "%s keeps %s, although rollout %s was reverted on %s", a.hosts[u.host].name, u.partVersion, u.rollout, since.Format(time.Stamp))
		}
	}
}

// revertOldest reverts the oldest rollout that must still be able to give a part back, if there is one.
func (a *auditor) revertOldest(ctx context.Context, part sim.Part) error {
	all := a.revertible()
	at := slices.IndexFunc(all, func(d delivery) bool {
		return d.part == part && a.policy(a.rollout(d.rollout).Name) != nil && !a.overwritten(d.rollout)
	})
	if at < 0 {
		return nil
	}
	// Several rollouts may have brought one live patch or kernel. The operator reverts them all.
	return a.operate(ctx, func() error {
		for _, r := range a.rollouts {
			sameChange := part != partPackages && slices.Contains(a.brought[r.ID], all[at].partVersion) && !goesBack(r)
			if sameChange || r.ID == all[at].rollout {
				a.revert(ctx, r, all)
			}
		}
		return nil
	})
}

func (a *auditor) revert(ctx context.Context, r api.Rollout, recent []delivery) {
	own := slices.DeleteFunc(slices.Clone(recent), func(d delivery) bool { return d.rollout != r.ID })
	if refusal := a.control(ctx, r.ID, api.VerbRevert); refusal != nil { // that may only say what other rollouts keep
		if now, err := a.server.client.RolloutStatus(ctx, r.ID); err != nil || !goesBack(now) {
			if len(own) > 0 && !a.overwritten(r.ID) { // a package rollout may have brought the kernel too
				a.violated(reversible, "the revert of rollout %s was refused: %v", r.ID, refusal)
			}
			return
		}
	}
	a.counts.reverts++
	a.revertedAt[r.ID], a.unhealthy = a.now(), a.now()
	for _, v := range a.brought[r.ID] {
		a.reverted[v], a.reverted[v.twin()] = true, true
	}
	for _, n := range a.needsOf(r) {
		a.reverted[n.version()] = true
	}
	blocks, err := a.server.client.Blocks(ctx)
	if err != nil {
		a.violated(reversible, "the blocks cannot be read after the revert of rollout %s: %v", r.ID, err)
	}
	for _, b := range blocks { // the set may have versions that no host needs by now
		if name, version, isUpdate := strings.Cut(b.Name, "="); isUpdate && b.Rollout == r.ID && b.Verdict == "" {
			a.reverted[partVersion{partPackages, name, version}] = true
		}
	}
	for _, d := range own {
		a.undoing = append(a.undoing, undoing{d, a.policy(r.Name), a.now()})
	}
}
