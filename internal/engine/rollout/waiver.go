package rollout

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Passes says that a person let the rollout go on past the rule, and that this still
// holds. It ends with the wave, or as soon as there is more of what the rule counts
// than the person saw.
func (r *Rollout) Passes(rule gate.Rule) bool {
	if n, counts := r.toll(rule); counts {
		at, overridden := r.OverriddenAt[rule]
		return overridden && n <= at
	}
	return slices.Contains(r.OverriddenRules, rule)
}

// waive lets the rollout go on past a rule: what the rule has counted so far no longer
// counts. The cap and the evidence judge the same crashes, so that waiving one waives
// the other.
func (r *Rollout) waive(rule gate.Rule, at time.Time) {
	n, counts := r.toll(rule)
	if rule == gate.RuleFailures {
		for i := range r.Waves {
			r.Waves[i].Late = 0
		}
		if _, opened := r.Current(); !opened { // late failures were all that the rule had counted
			return
		}
	}
	if !counts {
		if rule != "" && !slices.Contains(r.OverriddenRules, rule) {
			r.OverriddenRules = append(r.OverriddenRules, rule)
		}
		return
	}
	if r.OverriddenAt == nil {
		r.OverriddenAt = map[gate.Rule]int{}
	}
	r.OverriddenAt[rule] = n
	switch {
	case onCrashes(rule):
		r.OverriddenAt[gate.RuleCap], r.OverriddenAt[gate.RuleEvidence] = n, n
		r.Pardon()
	case rule == gate.RuleUnhealthy: // the same hosts count as failed
		r.waive(gate.RuleFailures, at)
	case rule == gate.RuleDown: // and may count as unhealthy
		r.waive(gate.RuleUnhealthy, at)
	case rule == gate.RuleBoots:
		r.Boots = r.Boots.Pardoned(at.Unix())
	case rule == gate.RuleReboots:
		r.Reboots.Lost = nil
	}
}

// Broke reports whether a host has ever gone down with the rollout's change.
func (r *Rollout) Broke(id fleet.HostID) bool {
	return slices.ContainsFunc(r.Down, func(f gate.Failure) bool { return f.Host == id })
}

// UnacceptedDown returns the hosts that went down since an operator last resumed the rollout.
func (r *Rollout) UnacceptedDown() []gate.Failure {
	return r.Down[min(r.OverriddenAt[gate.RuleDown], len(r.Down)):]
}

// Pardon lets the crashes so far pass: later ones count from one again.
func (r *Rollout) Pardon() {
	r.Pardoned, r.Evidence = len(r.Crashed), r.Evidence.Pardoned()
}

// Struck are the hosts that crashed with the target, in the order in which that became
// known. Crashes that a person let pass are left out.
func (r *Rollout) Struck() (out []fleet.HostID) {
	for _, c := range r.Crashed[r.Pardoned:] {
		if !slices.Contains(out, c.Host) {
			out = append(out, c.Host)
		}
	}
	return out
}

// CrashedWith are the hosts of Struck that ran a certain live patch.
func (r *Rollout) CrashedWith(d bundle.Digest) []fleet.HostID {
	return slices.DeleteFunc(r.Struck(), func(id fleet.HostID) bool {
		return !slices.ContainsFunc(r.Crashed, func(c gate.Crash) bool { return c.Host == id && c.Live == d })
	})
}

// toll is how much a rule has counted so far. It is false for a rule that looks at the
// present moment and counts nothing.
func (r *Rollout) toll(rule gate.Rule) (n int, counts bool) {
	switch {
	case onCrashes(rule):
		return len(r.Crashed), true
	case rule == gate.RuleUnhealthy:
		return len(r.Unhealthy), true
	case rule == gate.RuleDown:
		return len(r.Down), true
	case rule == gate.RuleSymptom:
		return r.Troubles, true
	case rule == gate.RuleBoots:
		return r.Boots.Count, true
	case rule == gate.RuleReboots:
		return r.Reboots.Ever, true
	case rule == gate.RuleResources: // every wave would show the same rise, so accepting it is final
		return 0, true
	case rule == gate.RuleHint: // the hint would still be there in the next wave
		return 0, true
	case rule == gate.RuleSignature:
		for _, s := range r.Signatures {
			n += len(s.Hosts)
		}
		return n, true
	}
	return 0, false
}

func onCrashes(rule gate.Rule) bool { return rule == gate.RuleCap || rule == gate.RuleEvidence }
