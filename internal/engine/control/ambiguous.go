package control

import (
	"github.com/afloat-project/afloat/internal/engine/state"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// A crash that several changes could have caused counts against each. Reverting them all would block
// an innocent fix, so each is held until the evidence or an operator singles one out.

// clearOdds is how much likelier the same crashed hosts must be under one change than under the other.
const clearOdds = 4

// clearRatio is how many times as many hosts one change must have for that to count. Hosts crash in the
// order of their waves, not at random, so a small difference must not add up over many crashes.
const clearRatio = 1.5

// doubted turns a revert for crashes into a hold if another change explains them as well.
func (t *turn) doubted(r *rollout.Rollout, verdict gate.Verdict) gate.Verdict {
	for i := range verdict.Findings {
		f := &verdict.Findings[i]
		onCrashes := f.Rule == gate.RuleCap || f.Rule == gate.RuleEvidence
		if !onCrashes || f.Level != gate.LevelRevert {
			continue
		}
		if other := t.otherSuspect(r); other != nil {
			f.Level = gate.LevelHold
			f.Text += "; rollout " + other.ID + " may be the cause instead, and reverting either clears the other"
		}
	}
	return verdict
}

// otherSuspect returns a rollout that explains the crashes of r at least as well as r does, or nil.
func (t *turn) otherSuspect(r *rollout.Rollout) *rollout.Rollout {
	for _, other := range t.State.Rollouts() {
		shared, own := t.splitCrashes(r, other)
		if other == r || shared == 0 || own >= gate.RevertHosts {
			continue
		}
		if condemned(other) {
			return other
		}
		_, othersOwn := t.splitCrashes(other, r)
		if undecided := own == othersOwn && t.odds(r, other) < clearOdds; undecided || own < othersOwn {
			return other
		}
	}
	return nil
}

// odds returns how much better r explains the shared crashes than the other rollout. If the other were at
// fault, it would be chance that they hit the hosts of r, and chance that they came right after its change.
func (t *turn) odds(r, other *rollout.Rollout) float64 {
	prompt := func(c gate.Crash) float64 {
		if c.After <= gate.ApplyWindow {
			return clearOdds
		}
		return 1
	}
	all, ratio := 1.0, float64(t.reach(other))/float64(t.reach(r))
	if max(ratio, 1/ratio) < clearRatio {
		ratio = 1
	}
	for _, c := range r.Crashed[r.Pardoned:] {
		if !slices.Contains(c.Suspects, other.ID) {
			continue
		}
		all *= prompt(c) * ratio
		if i := slices.IndexFunc(other.Crashed, func(o gate.Crash) bool { return o.Host == c.Host }); i >= 0 {
			all /= prompt(other.Crashed[i])
		}
	}
	return all
}

// reach returns how many hosts have had the change of a rollout, and at least 1. For a live patch, that includes the
// other rollouts of its patch set that have crashes. One that has loaded well also counts the hosts that run the set, for
// any kernel, without a crash. A host that has lost it, as by booting a new kernel, may not have had it for long enough.
func (t *turn) reach(r *rollout.Rollout) int {
	sameSet := func(d bundle.Digest) bool {
		name := t.Inventory.Catalog[d].Manifest.Name
		return name != "" && slices.ContainsFunc(r.Bundles, func(own bundle.Digest) bool { return t.Inventory.Catalog[own].Manifest.Name == name })
	}
	crashing, hosts, elsewhere := []string{r.ID}, r.Exposure.Exposed, 0
	for _, other := range t.State.Rollouts() {
		switch {
		case other == r, condemned(other), !slices.ContainsFunc(other.Bundles, sameSet):
		case len(other.Crashed) > other.Pardoned:
			crashing, hosts = append(crashing, other.ID), hosts+other.Exposure.Exposed
		default:
			elsewhere += other.Exposure.Exposed
		}
	}
	crashedAtLoad := slices.ContainsFunc(r.Crashed[r.Pardoned:], func(c gate.Crash) bool { return c.After <= gate.ApplyWindow })
	if crashedAtLoad || elsewhere == 0 {
		return max(hosts, 1)
	}
	running := 0
	for id, h := range t.Inventory.ByID {
		counted := func(rollout string) bool { return t.State.Decided(id).In(rollout).Admitted() }
		if sameSet(inventory.Enabled(h.Report.Live)) && !slices.ContainsFunc(crashing, counted) {
			running++
		}
	}
	return max(hosts+min(elsewhere, running), 1)
}

// splitCrashes counts the crashes of r that the other rollout could have caused too, and the rest.
func (t *turn) splitCrashes(r, other *rollout.Rollout) (shared, own int) {
	for _, c := range r.Crashed[r.Pardoned:] {
		if t.mayHaveCaused(other, c, r) {
			shared++
		} else {
			own++
		}
	}
	return shared, own
}

// mayHaveCaused reports whether the change of one rollout is a suspect of a crash that counts against another. A policy
// that follows a feed may give hosts one bundle in several rollouts.
func (t *turn) mayHaveCaused(r *rollout.Rollout, c gate.Crash, against *rollout.Rollout) bool {
	return slices.ContainsFunc(c.Suspects, func(id string) bool {
		suspect := t.State.Rollout(id)
		isSibling := suspect != nil && suspect != against && slices.ContainsFunc(suspect.Bundles, func(d bundle.Digest) bool { return slices.Contains(r.Bundles, d) })
		return id == r.ID || isSibling
	})
}

func condemned(r *rollout.Rollout) bool {
	return r != nil && (r.Phase == rollout.PhaseReverting || r.Phase == rollout.PhaseReverted)
}

// failedByCrashes reports whether hosts have given up a live patch, and all of them had crashed.
func (t *turn) failedByCrashes(r *rollout.Rollout) bool {
	failed := 0
	for _, c := range r.Crashed[r.Pardoned:] {
		if t.State.Decided(c.Host).In(r.ID).Phase == rollout.Failed {
			failed++
		}
	}
	return failed > 0 && failed == r.Count(rollout.Failed) && !r.Policy.Disrupts()
}

// clearSuspects pardons a rollout once another suspect of each of its crashes has been reverted.
// If that was the wrong one, later crashes count against this rollout alone.
func (t *turn) clearSuspects() {
	unexplained := func(c gate.Crash) bool {
		return !slices.ContainsFunc(c.Suspects, func(id string) bool { return condemned(t.State.Rollout(id)) })
	}
	for r := range t.faults.Each(t.State.Rollouts()) {
		if !condemned(r) && len(r.Crashed) > r.Pardoned && !slices.ContainsFunc(r.Crashed[r.Pardoned:], unexplained) {
			rules := []gate.Rule{gate.RuleCap, gate.RuleSignature}
			if t.failedByCrashes(r) {
				rules = append(rules, gate.RuleFailures)
			}
			t.change(r, rollout.Change{Phase: r.Phase, OverriddenRules: rules})
		}
	}
}

// acquit unblocks a change that the gate reverted on the odds, once another suspect of all its crashes
// has been reverted for crashes of its own. If both are bad, the change's next canary shows that.
func (t *turn) acquit() {
	for r := range t.faults.Each(t.State.Rollouts()) {
		if r.Phase != rollout.PhaseReverted || !revertedForCrashes(r) {
			continue
		}
		for _, other := range t.State.Rollouts() {
			if t.explainsInstead(other, r) && t.State.BlocksByRevert(r.ID) {
				t.rec.Acquittals = append(t.rec.Acquittals, state.Acquittal{Rollout: r.ID, Culprit: other.ID})
				break
			}
		}
	}
}

func revertedForCrashes(r *rollout.Rollout) bool {
	return condemned(r) && (r.StoppedBy == gate.RuleCap || r.StoppedBy == gate.RuleEvidence)
}

// explainsInstead reports whether a culprit crashes hosts without r, and could have caused every crash of r.
// The rollout of a limited key says nothing about that of an unlimited one.
func (t *turn) explainsInstead(culprit, r *rollout.Rollout) bool {
	lacksAuthority := culprit.Limited && !r.Limited
	if culprit == r || !revertedForCrashes(culprit) || lacksAuthority {
		return false
	}
	shared, own := t.splitCrashes(r, culprit)
	_, culpritsOwn := t.splitCrashes(culprit, r)
	return shared > 0 && own == 0 && culpritsOwn >= gate.RevertHosts
}
