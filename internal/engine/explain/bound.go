package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Bound is a time that no schedule can beat, and the constraint it comes from.
type Bound struct {
	Name  string        `json:"name"`
	Least time.Duration `json:"least_ns"`
	Why   string        `json:"why"`
	// hides is how much of a soak can pass within the bound: the time that it
	// has nobody start anyway.
	hides time.Duration
}

// bounds lists every lower bound, the greatest first. Soaks add to each: no
// host works while a wave soaks.
func bounds(pol *policy.Policy, hosts []plan.Work, waves []WavePlan, from time.Time) []Bound {
	s := plan.AddUp(pol, hosts)
	if s.All.Todo == 0 {
		return nil
	}
	out := []Bound{{Name: "longest", Least: s.All.Longest, Why: "the slowest host"}}
	out = append(out, groupBounds(pol, s)...)
	if !pol.Down.Zero() {
		u := pol.Down.Of(s.All.Hosts)
		out = append(out, Bound{Name: "unavailable", Least: s.All.Slots(u, 0), Why: fmt.Sprintf(`%s, %d at a time because of "unavailable"`, fleet.Count(s.All.Todo), u)})
	}
	if !pol.Rate.Zero() {
		out = append(out, Bound{Name: "rate", Least: s.All.Sliding(pol.Rate), Why: fmt.Sprintf("%s at a rate of %s", fleet.Count(s.All.Todo), pol.Rate), hides: pol.Rate.Per})
	}
	if t := settling(pol, waves); t > 0 {
		out = append(out, Bound{Name: "batches", Least: s.All.Longest + t, Why: fmt.Sprintf("%s of waiting for hosts to report", humanize.Rounded(t))})
	}
	for i := range out {
		out[i].soaked(pol, before(pol, waves), from, s.All.Least)
	}
	out = append(out, gateBounds(pol, waves, s.All.Todo)...)
	slices.SortStableFunc(out, func(a, b Bound) int { return cmp.Compare(b.Least, a.Least) })
	return out
}

// before are the waves that soak before the last host starts: a wave without
// hosts does not.
func before(pol *policy.Policy, waves []WavePlan) (out []policy.Wave) {
	for i, w := range waves {
		if w.Hosts > 0 {
			out = append(out, pol.Waves[i])
		}
	}
	return out[:max(0, len(out)-1)]
}

// soaked adds what soaks and windows cost at least. Soaks may pass while
// windows are closed, so of these two it is the longer.
func (b *Bound) soaked(pol *policy.Policy, waves []policy.Wave, from time.Time, last time.Duration) {
	var soaks time.Duration
	for _, w := range waves {
		soaks += max(0, w.Soak-b.hides)
	}
	b.Least = max(b.Least+soaks, plan.InWindows(pol, from, b.Least-last, last))
	if soaks > 0 {
		b.Why += fmt.Sprintf(", plus %s of soak time", humanize.Rounded(soaks))
	}
}

// settling is how long the batches of live waves wait for those before them.
func settling(pol *policy.Policy, waves []WavePlan) time.Duration {
	var sum time.Duration
	for i, w := range waves {
		if pol.Target.Disrupts() || w.Hosts == 0 {
			continue
		}
		size := (w.Hosts + plan.Batches - 1) / plan.Batches
		sum += time.Duration((w.Hosts+size-1)/size-1) * min(plan.BatchSettle, pol.Waves[i].Soak)
	}
	return sum
}

// groupBounds is the greatest bound of each budget over its groups, and the
// sum over its domains.
func groupBounds(pol *policy.Policy, s plan.Works) []Bound {
	best := make([]Bound, len(pol.Budgets))
	domains := make([]time.Duration, len(pol.Budgets))
	keys := make([]plan.GroupKey, 0, len(s.Groups))
	for k := range s.Groups {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b plan.GroupKey) int {
		return cmp.Or(cmp.Compare(a.Budget, b.Budget), cmp.Compare(a.Value, b.Value))
	})
	for _, k := range keys {
		g, b := s.Groups[k], &pol.Budgets[k.Budget]
		domains[k.Budget] += max(g.Longest, g.Cap(b))
		if least := g.Cap(b); least > best[k.Budget].Least {
			best[k.Budget] = Bound{Name: b.Name, Least: least, Why: strings.TrimSpace(fmt.Sprintf("%s in budget %s %s", fleet.Count(g.Todo), b.Name, k.Value)), hides: max(b.Warm, b.Starts.Per)}
		}
	}
	for i, b := range pol.Budgets {
		if b.Domains > 0 {
			if least := domains[i] / time.Duration(b.Domains); least > best[i].Least {
				best[i] = Bound{Name: b.Name, Least: least, Why: fmt.Sprintf("budget %s, %s at a time", b.Name, humanize.Count(b.Domains, b.GroupBy)), hides: max(b.Warm, b.Starts.Per)}
			}
		}
	}
	return slices.DeleteFunc(best, func(b Bound) bool { return b.Least == 0 })
}
