package explain

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// FeedNotes returns the bundle that a rollout of a feed would freeze for each kernel, and what
// kernels wait for. It returns nothing for other targets.
func FeedNotes(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) (notes []string) {
	if p.Target.Feed == "" {
		return nil
	}
	if trouble := v.FeedTrouble(p.Target.Feed, now); trouble != "" {
		notes = append(notes, "warning: "+trouble)
	}
	notes = append(notes, lateByAge(&p.Feed)...)
	frozen := eligible.Of(s, v, p, now)
	for _, x := range frozen.Picks {
		if m := v.Catalog[x.Bundle].Manifest; x.Bundle != "" {
			note := fmt.Sprintf("kernel %s (%s): bundle %s (%s)", x.Kernel.Release, fleet.Count(x.Hosts), m.Name, x.Bundle.Short())
			if x.Severity > policy.Other {
				note += fmt.Sprintf(", which adds %s (%s)", x.CVE, x.Severity)
			}
			if notes = append(notes, note); !bundle.BootTestPassed(m.Evidence.BootTest) {
				notes = append(notes, "warning: bundle "+x.Bundle.Short()+" had no boot test")
			}
			if len(x.Removed) > 0 {
				notes = append(notes, "warning: bundle "+x.Bundle.Short()+" removes the fix for "+state.Clip(strings.Join(x.Removed, ", "), state.MaxClaim))
			}
		}
		if x.Wait != "" {
			notes = append(notes, x.Wait)
		}
	}
	notes = append(notes, shieldNotes(s, v, p)...)
	run := p.ForRun(frozen.Feed)
	if run.Urgency != p.Urgency {
		notes = append(notes, "the rollout would be an emergency, with shorter soaks and wider limits than this plan shows: it "+run.Reason)
	}
	return append(notes, Hot(v, run)...)
}

// shieldNotes says what the policy does about each exploited CVE that only a shield or a reboot can stop.
func shieldNotes(s *state.State, v *inventory.Inventory, p *policy.Policy) (notes []string) {
	for _, x := range eligible.CVEShields(s, v, p, nil) {
		lead := fmt.Sprintf("%s is exploited and has no live patch", x.CVE)
		what := strings.Join(x.Modules, ", ") + " on " + fleet.Count(x.Hosts)
		if x.Partial {
			lead += ", and a shield covers only a part of its code"
		}
		switch when := p.Feed[policy.Exploited].Shield; {
		case x.Hosts == 0 || when == policy.ShieldNever:
		case when == policy.ShieldNow:
			notes = append(notes, fmt.Sprintf("%s: the stored policy blocks %s at once, until the fix runs there", lead, what))
		default:
			notes = append(notes, fmt.Sprintf(`%s: "feed: {exploited: {shield: now}}" would block %s at once`, lead, what))
		}
		if x.Unable > 0 {
			notes = append(notes, fmt.Sprintf("%s cannot be shielded from %s (%s)", fleet.Count(x.Unable), x.CVE, x.Why))
		}
	}
	return notes
}

// lateByAge warns of each severity whose bundles wait past its deadline.
func lateByAge(rules *policy.Rules) (warnings []string) {
	for s := policy.High; s <= policy.Exploited; s++ {
		if r := rules[s]; r.Deadline > 0 && r.MinAge >= r.Deadline {
			warnings = append(warnings, fmt.Sprintf("warning: %s CVEs will be overdue before their bundle is rolled out: minAge is %s and the deadline is %s", s, policy.Span(r.MinAge), policy.Span(r.Deadline)))
		}
	}
	return warnings
}

// succeededByFeedRun reports whether r brought a feed's live patches, and a later run of the same
// stored policy now answers for its hosts.
func succeededByFeedRun(r *rollout.Rollout, later []*rollout.Rollout) bool {
	policyOf := func(r *rollout.Rollout) string {
		if run := r.Policy.Run; run != nil && len(run.Bundles) > 0 && r.Phase != rollout.PhaseReverting {
			return run.Policy
		}
		return ""
	}
	return policyOf(r) != "" && slices.ContainsFunc(later, func(o *rollout.Rollout) bool { return policyOf(o) == policyOf(r) })
}
