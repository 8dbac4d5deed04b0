package eligible

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// outsideSubset returns why target.sample or target.uptime leaves a host out, or "".
func (e *Terms) outsideSubset(h *inventory.HostStatus) string {
	t := &e.Rollout.Policy.Target
	if t.Uptime > 0 && e.Rollout.Started.Sub(time.Unix(h.BootTime, 0)) < t.Uptime {
		return "has been up for less than " + humanize.Duration(t.Uptime)
	}
	if OutsideSample(e.Rollout, h.ID) {
		return "is not in this rollout's random sample"
	}
	return ""
}

// OutsideSample reports whether target.sample leaves a host out. The rollout then needs nothing from it, even if it is offline.
func OutsideSample(r *rollout.Rollout, id fleet.HostID) bool {
	if r.Policy.Target.Sample.Zero() {
		return false
	}
	_, drawn := slices.BinarySearch(r.Sample, id)
	return !drawn
}

// drawSample returns the sorted hosts of target.sample for the next rollout. If no host can reboot,
// it draws from those that cannot, so that their reasons are reported.
func drawSample(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) []fleet.HostID {
	all, next := *p, s.NextID()
	all.Target.Sample = policy.Amount{}
	terms := NewTerms(s, v, rollout.New(next, "", "", &all, now.Add(v.Lead)), now)
	var able, unable []fleet.HostID
	for _, id := range v.Hosts() {
		h := v.Host(id)
		if !p.Select.Matches(h.Labels) || takesNoOrders(s, h) || terms.Has(h) {
			continue
		}
		if task, _ := terms.Offer(h, now); task != nil {
			able = append(able, id)
		} else {
			unable = append(unable, id)
		}
	}
	if len(able) == 0 {
		able = unable
	}
	slices.SortFunc(able, func(a, b fleet.HostID) int { return cmp.Compare(plan.Order(next, a), plan.Order(next, b)) })
	return slices.Sorted(slices.Values(able[:p.Target.SampleSize(len(able))]))
}

// takesNoOrders reports whether a host has no agent, or has been replaced by another machine.
func takesNoOrders(s *state.State, h *inventory.HostStatus) bool {
	return Agentless(h) != nil || s.Host(h.ID).Gone != ""
}
