package plan

import (
	"fmt"
	"math"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// LoadReading is one result of a load query. It is replaced, never changed. The zero value means that there is none yet.
type LoadReading struct {
	// Groups has the load by value of the query's label. The only group of a budget without groupBy is "".
	Groups map[string]float64
	// Unknown is why the query failed, or "".
	Unknown string
	At      time.Time
	// overdue lets one host of each group start whatever the load is: see WaitForLoadUntil.
	overdue bool
}

// Loads are the latest readings. A missing one blocks.
type Loads map[policy.LoadQuery]LoadReading

// maxLoadAge is how long a reading counts.
const maxLoadAge = time.Minute

// at returns the reading with Unknown set if it is missing or stale.
func (r LoadReading) at(now time.Time) LoadReading {
	if r.At.IsZero() {
		r.Unknown = "it has not been measured yet"
	} else if r.Unknown == "" && now.Sub(r.At) > maxLoadAge {
		r.Unknown = "it was last measured at " + humanize.Time(r.At.UTC())
	}
	return r
}

// of returns the load of a group, or why it is unknown.
func (r LoadReading) of(group string) (load float64, unknown string) {
	load, found := r.Groups[group]
	switch {
	case r.Unknown != "":
		return 0, r.Unknown
	case !found:
		return 0, "the query returns no series for this group"
	case math.IsNaN(load) || math.IsInf(load, 0) || load < 0:
		return 0, fmt.Sprintf("the query returns %.4g, expected a number from 0", load)
	}
	return load, ""
}

// newReadings returns an empty reading for each budget that has a load query.
func newReadings(budgets []policy.Budget) map[int32]*LoadReading {
	all := map[int32]*LoadReading{}
	for i := range budgets {
		if budgets[i].Measured() {
			all[int32(i)] = &LoadReading{}
		}
	}
	return all
}

// WaitForLoadUntil sets the time from which a high or unknown load still lets one host of a group start.
// It takes effect with the next Measure.
func (p *Planner) WaitForLoadUntil(t time.Time) { p.loadDeadline = t }

// Measure gives the planner the current loads. Forecasts and simulations have none, and pass nil.
func (p *Planner) Measure(loads Loads, now time.Time) {
	if loads == nil {
		return
	}
	changed := false
	for b, old := range p.readings {
		r := loads[p.policy.Budgets[b].LoadQuery].at(now)
		r.overdue = !p.loadDeadline.IsZero() && !now.Before(p.loadDeadline)
		if !r.At.Equal(old.At) || r.Unknown != old.Unknown || r.overdue != old.overdue {
			*old, changed = r, true
		}
	}
	if !changed {
		return
	}
	for g := range p.groups {
		if p.groups[g].reading != nil {
			p.wake(int32(g))
		}
	}
}

// measured reports whether Measure has given the group a reading, even a failed one.
func (b *group) measured() bool {
	return b.reading != nil && (!b.reading.At.IsZero() || b.reading.Unknown != "")
}

// spare returns how many hosts the queried load leaves unneeded in all shards together. An idle group
// keeps one host. A forecast assumes that one host at a time can go.
func (b *group) spare(spec *policy.Budget) int {
	hosts := int(b.total + b.far.Hosts)
	if !b.measured() {
		return min(1, hosts-1)
	}
	least := 0
	if b.reading.overdue {
		least = min(1, hosts-1)
	}
	load, unknown := b.reading.of(b.value)
	if unknown != "" {
		return least
	}
	return int(max(float64(least), float64(hosts)-max(1, math.Ceil(load/spec.Headroom-1e-6))))
}

// loadBlock returns why the queried load would let no host of the group start even if all were in service, or "".
func (b *group) loadBlock(spec *policy.Budget) (reason.Code, string) {
	left := int(b.total+b.far.Hosts) - 1
	if !b.measured() || left <= 0 || b.spare(spec) > 0 {
		return "", ""
	}
	load, unknown := b.reading.of(b.value)
	if unknown != "" {
		return reason.LoadUnknown, "the load is unknown: " + unknown
	}
	return reason.LoadHigh, overloaded(left, load, spec.Headroom)
}

func overloaded(left int, load, headroom float64) string {
	return fmt.Sprintf("the remaining %s would run at %.0f%% of capacity (limit: %.0f%%)", fleet.Count(left), 100*load/float64(left), 100*headroom)
}

// LoadBlocks returns a block for each group with selected hosts whose queried load is unknown or too high.
func (p *Planner) LoadBlocks() (all []*Block) {
	for g := range p.groups {
		gr := &p.groups[g]
		if code, _ := gr.loadBlock(&p.policy.Budgets[gr.budget]); code != "" && gr.own > 0 {
			all = append(all, p.block(p.policy.Budgets[gr.budget].Name, int32(g), gateCap, 0))
		}
	}
	return all
}
