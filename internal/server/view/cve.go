package view

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Against is what a rollout would do against a CVE, and by when.
type Against struct {
	Remedies []Left `json:"remedies"`
	// Earliest is when the last host that can be covered is; Exposed are those that cannot.
	Earliest time.Time `json:"earliest"`
	Exposed  int       `json:"exposed"`
	Deadline time.Time `json:"deadline,omitzero"`
}

// Late says that the deadline would be missed.
func (a *Against) Late() bool {
	return a != nil && !a.Deadline.IsZero() && (a.Exposed > 0 || a.Earliest.After(a.Deadline))
}

// Verdict is that in a sentence.
func (a Against) Verdict() string {
	earliest := humanize.Time(a.Earliest.UTC())
	text := "all hosts are covered by " + earliest + " at the earliest"
	if a.Exposed > 0 {
		text = fleet.Count(a.Exposed) + " would stay exposed; any others are covered by " + earliest + " at the earliest"
	}
	deadline, spare := "; the deadline "+humanize.Time(a.Deadline), a.Deadline.Sub(a.Earliest)
	switch {
	case a.Deadline.IsZero():
		return text
	case a.Exposed > 0:
		return text + deadline + " is missed"
	case spare < 0:
		return fmt.Sprintf("%s%s is missed by %s: shorten soaks, widen limits or windows, or use urgency: emergency", text, deadline, humanize.Duration(-spare.Round(time.Second)))
	case spare > 48*time.Hour:
		spare = spare.Truncate(24 * time.Hour)
	}
	return fmt.Sprintf("%s%s is met, with %s to spare", text, deadline, humanize.Duration(spare.Truncate(time.Minute)))
}

// ofCVE plans a policy against a CVE, whose hosts get different remedies.
func (in PlanInput) ofCVE() Plan {
	p, hosts, remedies, takes, took, from, stored := in.Policy, in.Hosts, in.Check.Remedies, in.Takes, in.Took, in.From, in.Limits
	a, all := &Against{Deadline: p.Deadline}, in.work()
	for i, h := range hosts {
		r, selected := remedies[h.ID]
		if all[i].Done = !selected || r.Not != ""; !selected {
			continue
		}
		words, action := describe(p, r)
		if r.Covered && h.Silent {
			words, all[i].Unfit = "offline; when last seen: "+r.Not, true
		}
		all[i].Harmless = r.Does != api.ActionReboot
		a.Remedies = grouped(a.Remedies, words, reason.Code(r.Code), h.Name)
		if r.Not != "" && !r.Covered {
			a.Exposed++
			all[i].Unfit = true
		}
		if takes == 0 {
			all[i].Takes = usual(policy.Target{Action: action}, h, took)
		}
	}
	f := Ahead(p.Under(stored), all, from)
	a.Earliest, a.Exposed = from.Add(f.Done), a.Exposed+f.Left
	return Plan{Foreseen: f, Against: a, Unbound: plan.UnboundBy(p, labels(hosts))}
}

func describe(p *policy.Policy, r api.Remedy) (string, policy.Action) {
	switch {
	case r.Covered:
		return "nothing to do: " + r.Not, policy.Live
	case r.Not != "":
		return "stays exposed: " + r.Not, policy.Live
	case r.Does == api.ActionShield && r.Note != "":
		return "shield, because " + r.Note, policy.Shield
	case r.Does == api.ActionShield:
		return "shield", policy.Shield
	case r.Does == api.ActionReboot:
		return fallback(p, r), policy.Kernel
	case r.Note != "":
		return "live patch, but " + r.Note, policy.Live
	}
	return "live patch", policy.Live
}

// grouped adds a host to those of which the same is said.
func grouped(all []Left, why string, code reason.Code, host string) []Left {
	i := slices.IndexFunc(all, func(l Left) bool { return l.Why == why })
	if i < 0 {
		i, all = len(all), append(all, Left{Why: why, Code: code})
	}
	all[i].Hosts = append(all[i].Hosts, host)
	return all
}
