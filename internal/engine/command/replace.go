package command

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// replace returns the start of a run that supersedes the previous one, or an empty record. That is
// done if the previous run is held for a cause that has gone, or has stalled with older versions.
// The new run begins with its own canary, so it accepts no risk that the gate has found.
func (a *attempt) replace(last *rollout.Rollout) state.Record {
	held := last.Hold.Rule != ""
	switch {
	case last.Phase != rollout.PhaseRunning || last.Feed != nil || last.AnyActing():
		return state.Record{}
	case !held && (a.progresses(last) || !a.parsed.Target.Freezes()):
		return state.Record{}
	case held && !slices.Contains([]gate.Rule{gate.RuleCap, gate.RuleEvidence, gate.RuleSignature, gate.RuleFailures, gate.RuleUnhealthy, gate.RuleGone, gate.RuleSilent}, last.Hold.Rule):
		return state.Record{} // the other holds say nothing about single hosts or versions
	}
	next := eligible.Draft(a.s, a.v, a.parsed, a.now)
	cleared := held && last.Hold.Rule != gate.RuleSilent && a.hostsCleared(last, next)
	if held && !cleared && !succeeds(next, last) || !held && next.SameChange(last) {
		return state.Record{}
	}
	rec := a.start(last.ID)
	if rec.Empty() || rec.Command.Verb != state.Start {
		return state.Record{}
	}
	rec.Command.Standing.Pardon = cleared
	return rec
}

// hostsCleared reports whether every host that holds a rollout has been revoked, has been repaired,
// or was only cut off. A crash that a host has reported is never cleared.
func (a *attempt) hostsCleared(last, next *rollout.Rollout) bool {
	if slices.ContainsFunc(last.Crashed[last.Pardoned:], func(c gate.Crash) bool {
		h := a.v.Host(c.Host)
		return c.Kind != wire.CrashSilent && c.Kind != wire.CrashLost || h != nil && (inventory.Quiet(last, h, a.now) || !h.Down.Before(c.At))
	}) {
		return false
	}
	terms := eligible.NewTerms(a.s, a.v, next, a.now)
	for id, h := range a.v.ByID {
		// A host that has rejected an update no longer needs it either, so only other targets show a repair.
		if d := a.s.Decided(id); d != nil && d.Rollout == last.ID && d.Phase == rollout.Failed && (last.Policy.Target.Action == policy.Packages || h.SaysOut() || !terms.Has(h)) {
			return false
		}
	}
	return !slices.ContainsFunc(last.Unhealthy, func(f gate.Failure) bool { return a.v.Host(f.Host) != nil })
}

// succeeds reports whether next has other versions of all packages of last, and none of the same.
func succeeds(next, last *rollout.Rollout) bool {
	versions := map[packages.Platform]map[string][]string{}
	for _, set := range next.Sets {
		versions[set.Platform] = map[string][]string{}
		for _, p := range set.Packages {
			versions[set.Platform][p.Name] = append(versions[set.Platform][p.Name], p.Version)
		}
	}
	for _, set := range last.Sets {
		for _, p := range set.Packages {
			if now := versions[set.Platform][p.Name]; len(now) == 0 || slices.Contains(now, p.Version) {
				return false
			}
		}
	}
	return len(last.Sets) > 0
}
