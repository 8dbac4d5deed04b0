package control

import (
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// endRules are the stop rules that end a rollout, in the order of gate.StopRules.
var endRules = gate.Bind(gate.StageEnd, map[string]func(*turn, *rollout.Rollout) rollout.Change{
	"bundle-withdrawn":   (*turn).withdrawn,
	"parent-reverted":    (*turn).parentReverts,
	"original-reverted":  (*turn).originalReverts,
	"bad-elsewhere":      (*turn).badElsewhere,
	"boot-sample-failed": (*turn).bootsFail,
})

// verdicts evaluates the stop rules for each rollout. The first that triggers changes or
// holds it. The others are evaluated again in the next turn.
func (t *turn) verdicts() {
	for r := range t.faults.Each(t.State.Guarded()) {
		if r.Phase == rollout.PhaseReverting {
			continue
		}
		if c := t.verdict(r); c.Phase != "" {
			t.change(r, c)
		}
	}
}

func (t *turn) verdict(r *rollout.Rollout) rollout.Change {
	for _, rule := range endRules {
		if c := rule.Check(t, r); c.Phase != "" {
			return c.WithCode(rule.Code)
		}
	}
	if c := t.allUpdatesFailed(r); c.Phase != "" {
		return c
	}
	return t.judged(r)
}

func (t *turn) withdrawn(r *rollout.Rollout) rollout.Change {
	for _, d := range r.Bundles {
		if t.Inventory.Catalog[d].Withdrawn {
			return rollout.Change{Phase: rollout.PhaseReverting, Reason: fmt.Sprintf("bundle %s was withdrawn", d.Short())}
		}
	}
	return rollout.Change{}
}

func (t *turn) parentReverts(r *rollout.Rollout) rollout.Change {
	parent := t.State.Rollout(r.Of)
	if parent == nil || parent.Phase != rollout.PhaseReverting && parent.Phase != rollout.PhaseReverted {
		return rollout.Change{}
	}
	to := rollout.PhaseAborted // a host that runs the fixed kernel needs no live patch
	if r.Policy.Target.Name == "" {
		to = rollout.PhaseReverting
	}
	return rollout.Change{Phase: to, Reason: fmt.Sprintf("live patch rollout %s is %s: %s", parent.ID, parent.Phase, parent.Reason)}
}

// badElsewhere spares what has run for longer than the cap watches: two hosts of another
// part of the fleet, which may lie, take nothing off that all others have lived with.
func (t *turn) badElsewhere(r *rollout.Rollout) rollout.Change {
	if t.State.Settled(r, t.Now) {
		return rollout.Change{}
	}
	for _, d := range r.Bundles {
		if bad := t.State.Reverted(d); bad.Everywhere() && bad.Rollout != r.ID && t.State.Rollout(bad.Rollout) != t.State.RebootsOf(r.ID) {
			return reverts(r, gate.Finding{Rule: gate.RuleElsewhere, Level: gate.LevelRevert, Text: fmt.Sprintf("rollout %s reverted bundle %s: %s", bad.Rollout, d.Short(), bad.Reason)})
		}
		if why := t.Inventory.BadElsewhere[d]; why != "" {
			return reverts(r, gate.Finding{Rule: gate.RuleElsewhere, Level: gate.LevelRevert, Text: why})
		}
	}
	return rollout.Change{}
}

func (t *turn) bootsFail(r *rollout.Rollout) rollout.Change {
	if why := t.bootFailure(r); why != "" && (r.Phase != rollout.PhaseAborted || r.Of == "") {
		return reverts(r, gate.Finding{Rule: state.RuleBoot, Level: gate.LevelRevert, Text: why})
	}
	return rollout.Change{}
}

// judged lets the gate speak. Of an aborted rollout it only takes the live patch off, while
// its hosts are watched: there is nothing to pause or to hold any more.
func (t *turn) judged(r *rollout.Rollout) rollout.Change {
	if r.Phase == rollout.PhaseAborted {
		if r.Policy.Gate.OnRevert != policy.RevertRevert || !t.Now.Before(state.WatchedUntil(r)) {
			return rollout.Change{}
		}
	} else if t.State.Rests(r, t.Now) || r.Proven(t.Now) && r.Hold.Rule == "" && len(r.Down) == r.OverriddenAt[gate.RuleDown] {
		return rollout.Change{}
	}
	facts := t.Facts(r)
	facts.Terse = true
	verdict := t.doubted(r, gate.Decide(r.Policy.Gate, facts))
	if c := reverts(r, verdict.Findings...); c.Phase != "" || !r.Phase.Open() {
		return c
	}
	return t.hold(r, verdict)
}

// reverts is what follows from the gravest finding that asks for a revert. Under onRevert:
// pause a person may have said to go on past it: then the other rules still count.
func reverts(r *rollout.Rollout, findings ...gate.Finding) rollout.Change {
	reverts := r.Policy.Gate.OnRevert == policy.RevertRevert
	i := slices.IndexFunc(findings, func(f gate.Finding) bool {
		return f.Level == gate.LevelRevert && (reverts || !r.Passes(f.Rule))
	})
	if i < 0 || !reverts && !r.Phase.CanGo(rollout.PhasePaused) {
		return rollout.Change{}
	}
	f := findings[i]
	c := rollout.Change{Phase: rollout.PhasePaused, Reason: f.Text, By: f.Rule}
	if reverts {
		c.Phase = rollout.PhaseReverting
	}
	return c.WithCode(f.Code)
}

// bootFailure says that the boot sample of r, or of the rollout that pays off
// r, failed: the kernel with the live patch does not boot. It takes two hosts to
// say so, as one may be broken, or lie.
func (t *turn) bootFailure(r *rollout.Rollout) string {
	if r.Of != "" {
		if n := r.CountIn(0, rollout.Failed) - r.Waves[0].Gone; n >= gate.RevertHosts && !r.Over(0) { // one holds, as a failure
			return fmt.Sprintf("%s failed the test reboot with the live patch", fleet.Count(n))
		}
		return ""
	}
	p := t.State.RebootsOf(r.ID)
	if p == nil || p.StoppedBy == "" || p.Policy.Target.Name != "" || p.Phase != rollout.PhaseReverting && p.Phase != rollout.PhaseReverted {
		return ""
	}
	return fmt.Sprintf("patched hosts failed to reboot in rollout %s: %s", p.ID, p.Reason)
}
