package needs

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Policy is a stored policy, or one that a package rollout was started from.
type Policy struct {
	*policy.Policy
	// Recurs is set for a stored policy with a schedule. Any other installs no later updates.
	Recurs    bool
	Suspended bool
	// Halt is why its next run cannot start, if it is stuck.
	Halt Cause
	// Next is its next run on the wall clock. It is zero if that is due, or the policy is continuous.
	Next time.Time

	// ran is when its last run started or found nothing to do, on the wall clock.
	ran time.Time
	// owed is the scheduled time that gets a catch-up run, if any.
	owed time.Time
	// frozen is nil without "packages.exploited: now".
	frozen eligible.Frozen
	// proofs is nil without packages.from, and prover unless that names a stored policy.
	proofs *state.Proofs
	prover *Policy
	// provers is nil unless another policy names this one in packages.from.
	provers *eligible.Provers
	stored  bool
}

// Policies is a copy of the stored policies, and of those that rollouts were started from directly.
type Policies struct {
	stored []state.StoredPolicy
	direct []*policy.Policy
	proven state.ProvenSets
	// inPackage has the CVEs of stored policies that package updates fix.
	inPackage map[cve.ID]bool
	// frozen has the updates of the stored policies that may have packages.exploited.
	frozen map[string]eligible.Frozen
	// Prospects is nil if no policy recurs. Otherwise add all hosts to it before Parse.
	Prospects *Prospects
}

// targetCVE finds target.cve in a policy's text, which is too slow to parse in the event loop.
var targetCVE = regexp.MustCompile(`cve\W*:\W*((?i:CVE)-\d+-\d+)`)

// PoliciesOf copies the policies. Of the rollouts with one name, only the newest counts.
func PoliciesOf(s *state.State, v *inventory.Inventory, now time.Time) (out Policies) {
	seen := map[string]bool{}
	out.inPackage, out.frozen = map[cve.ID]bool{}, map[string]eligible.Frozen{}
	for _, name := range slices.Sorted(maps.Keys(s.Standing)) {
		seen[name], out.stored = true, append(out.stored, *s.Standing[name])
		if strings.Contains(s.Standing[name].Text, "exploited") {
			out.frozen[name] = eligible.FrozenBy(s, name)
		}
		for _, m := range targetCVE.FindAllStringSubmatch(s.Standing[name].Text, 4) { // comments may match too
			id := cve.ID(strings.ToUpper(m[1]))
			out.inPackage[id] = eligible.IsPackageCVE(s, v, id)
		}
	}
	out.Prospects = prospectsOf(s)
	if slices.ContainsFunc(out.stored, mayPromote) {
		out.proven = s.ProvenSets(now)
	}
	for _, r := range slices.Backward(s.Rollouts()) {
		if p := r.Policy; p.Target.Action == policy.Packages && !seen[p.Name] {
			seen[p.Name], out.direct = true, append(out.direct, p)
		}
	}
	return out
}

// mayPromote reports false if a policy cannot have packages.from, without parsing it. A quoted key may have escapes.
func mayPromote(p state.StoredPolicy) bool {
	return strings.Contains(p.Text, "from") || strings.Contains(p.Text, `\`)
}

// Parse returns the policies. It is too slow for the event loop.
func (all Policies) Parse() (out []*Policy) {
	for _, stored := range all.stored {
		parsed, err := command.ParseShared(stored.Text)
		if err == nil && all.inPackage[parsed.Target.SingleCVE()] {
			parsed, err = command.ParseStored(string(policy.ForPackageCVE([]byte(stored.Text))))
		}
		if err != nil { // the scheduler reports that
			continue
		}
		p := &Policy{Policy: parsed, Recurs: !parsed.Schedule.Once(), Suspended: stored.Suspended != "", owed: stored.Owed, stored: true}
		p.Halt, p.provers = all.Prospects.of(parsed)
		if parsed.Packages.Exploited == policy.ExploitedNow {
			p.frozen = all.frozen[p.Name]
		}
		if !stored.Requested {
			p.Next = p.RunAt(stored.NextRun(p.Schedule))
		}
		if last := stored.Outcome; last.Kind == state.Stuck {
			p.Halt = Cause{Code: reason.PolicyStuck, Detail: "policy " + p.Name + " is stuck: " + last.Reason, Policy: p.Name}
		} else if last.Kind == state.Started || last.Kind == state.Idle && last.Code != reason.RunMissed {
			p.ran = last.At
		}
		out = append(out, p)
	}
	for _, p := range out {
		if from := p.Packages.From; from != "" {
			p.proofs = all.proven.By(from)
			if at := slices.IndexFunc(out, func(other *Policy) bool { return other.Name == from }); at >= 0 {
				p.prover = out[at]
			}
		}
	}
	for _, p := range all.direct {
		out = append(out, &Policy{Policy: p})
	}
	return out
}

// Runs reports whether the policy will install later updates by itself.
func (p *Policy) Runs() bool { return p.Recurs && !p.Suspended }

// course returns the course of a need that the policy takes once it is ripe. Both times are those of the wall clock.
func (p *Policy) course(ripe, now time.Time) Course {
	switch {
	case p.Suspended:
		return stuck(Cause{Code: reason.PolicySuspended, Detail: "policy " + p.Name + " is suspended", Policy: p.Name, Attention: true})
	case p.Halt.Code != "":
		return stuck(p.Halt)
	}
	next := p.Next
	switch {
	case !ripe.After(now) || ripe.Before(next):
	case p.Schedule.Continuous():
		next = ripe
	default:
		next = p.RunAt(p.Schedule.Next(ripe.Add(-time.Second)))
	}
	return Course{Scheduled, Cause{Detail: "policy " + p.Name + " will take it", Policy: p.Name}, next}
}

// intent is what a host's policies do with the update of one source package.
type intent struct {
	wanted      bool // by any policy
	scheduled   bool // by one that runs
	needsReboot bool // under each of those
	// excludedBy and suspendedIn name a policy that excludes it, and a suspended one that wants it.
	excludedBy, suspendedIn string
	// by are the policies that run and want it.
	by []*Policy
	// below is a scheduled policy that leaves it out for its severity, or nil.
	below *Policy
}

// source is the pending updates that were built from one source package. Policies take or exclude them together.
type source struct {
	updates []int // indexes in the host's list
	kernel  bool
}

func (c *Common) filter(p *Policy) *eligible.Filter {
	f := c.filters[p]
	if f == nil {
		if f = eligible.NewFilter(p.Policy, c.Advisories, c.CVEs); c.filters != nil {
			c.filters[p] = f
		}
	}
	return f
}

func (s *Situation) intents() map[string]intent {
	if len(s.Policies) == 0 {
		return nil
	}
	sources := map[string]source{}
	for i := range s.List.Updates {
		if u := &s.List.Updates[i]; u.Installed != "" {
			src := sources[sourceOf(u)]
			sources[sourceOf(u)] = source{append(src.updates, i), src.kernel || s.NoReboots && packages.BringsKernel(u.Name)}
		}
	}
	out := make(map[string]intent, len(sources))
	for _, p := range s.Policies {
		filter, excluded := s.filter(p), p.Packages.ExcludedSources(s.List.List)
		for name, src := range sources {
			in, match := out[name], eligible.NoMatch
			for _, i := range src.updates {
				match = max(match, filter.Match(s.List.Platform, &s.List.Updates[i], s.Security[i]))
			}
			if excluded[name] {
				in.excludedBy = cmp.Or(in.excludedBy, p.Name) // a stored policy, not the fix that has copied it
			} else {
				in.add(p, src, match)
			}
			out[name] = in
		}
	}
	return out
}

func (in *intent) add(p *Policy, src source, match eligible.Match) {
	switch {
	case match == eligible.BelowSeverity && p.Recurs:
		in.below = p
	case !match.Selected():
	case p.Runs():
		in.by = append(in.by, p)
		in.needsReboot = (in.needsReboot || !in.scheduled) && (src.kernel || p.Packages.Then == packages.ThenReboot)
		in.wanted, in.scheduled = true, true
	case p.Recurs:
		in.wanted, in.suspendedIn = true, p.Name
	default: // stored policies come first, and a rollout of the past does not overrule their exclusions
		in.wanted = in.wanted || in.excludedBy == ""
	}
}
