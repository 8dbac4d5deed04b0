package needs

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/peers"
)

// mirrorSkew is how much later one archive may offer an update than another.
const mirrorSkew = time.Hour

// Prospects is what the hosts of the whole fleet say about the next runs of the recurring policies.
type Prospects struct {
	policies []*policy.Policy
	// provers has the policies that another one names in packages.from.
	provers map[string]*eligible.Provers
	sharded bool
	// limits has one entry for each of policies, once the first part is added.
	limits []limitUse
}

// limitUse counts the hosts in a policy's "unavailable": all that have been offline for long, and as many
// of the selected ones as it takes to show that there is room.
type limitUse struct {
	out, selected int
	// voters are those of selected that may be members of a quorum.
	voters int
}

// prospectsOf returns prospects without hosts, or nil if no policy recurs.
func prospectsOf(s *state.State) *Prospects {
	x := &Prospects{policies: s.RecurringPolicies(), provers: map[string]*eligible.Provers{}}
	if len(x.policies) == 0 {
		return nil
	}
	for _, p := range x.policies {
		if slices.ContainsFunc(x.policies, func(other *policy.Policy) bool { return other.Packages.From == p.Name }) {
			x.provers[p.Name] = eligible.NewProvers()
		}
	}
	return x
}

// Add takes in a part of the fleet, and reports whether it needs the next. Call it in the event loop.
func (x *Prospects) Add(s *state.State, v *inventory.Inventory, part []fleet.HostID, now time.Time) (more bool) {
	if x.limits == nil {
		x.countOffline(v, now)
	}
	for i, p := range x.policies {
		provers := x.provers[p.Name]
		for _, id := range part {
			counting := x.mayBeFull(i)
			if !counting && provers == nil {
				break
			}
			h := v.Host(id)
			if h != nil && counting && countsIn(p, h) {
				x.limits[i].selected++
				if h.Quorum != peers.NoQuorum {
					x.limits[i].voters++
				}
			}
			if h != nil && provers != nil {
				provers.Add(s, v, p, h, now)
			}
		}
		more = more || provers != nil || x.mayBeFull(i)
	}
	return more
}

func (x *Prospects) countOffline(v *inventory.Inventory, now time.Time) {
	x.sharded, x.limits = v.Board != nil, make([]limitUse, len(x.policies))
	recent := now.Add(-provingPatience).UnixNano()
	for slot, h := range v.Slots() {
		if h == nil || v.Pulses[slot].Heard >= recent { // the pulse saves reading the host
			continue
		}
		if now.Sub(h.Heard) <= provingPatience || h.Ephemeral || eligible.Agentless(h) != nil {
			continue
		}
		for i, p := range x.policies {
			if countsIn(p, h) {
				x.limits[i].out++
			}
		}
	}
}

// countsIn reports whether a host counts in a policy's "unavailable".
func countsIn(p *policy.Policy, h *inventory.HostStatus) bool {
	acts := h.Mode == fleet.ModeAct || plan.CountsObservers(p.Select, "")
	return acts && p.Select.Matches(h.Labels)
}

// mayBeFull reports whether the offline hosts leave policy i no room among the hosts counted so far.
func (x *Prospects) mayBeFull(i int) bool {
	p, use := x.policies[i], x.limits[i]
	if use.out == 0 || p.Down.Zero() || !p.Target.Disrupts() || x.sharded { // other shards add to the limit
		return false
	}
	excused := p.DownByDefault && plan.Excuses(use.out, use.selected)
	return p.Down.Of(use.selected) <= use.out && !excused
}

// of returns Policy.Halt and Policy.provers. x may be nil.
func (x *Prospects) of(p *policy.Policy) (Cause, *eligible.Provers) {
	if x == nil {
		return Cause{}, nil
	}
	i := slices.IndexFunc(x.policies, func(recurring *policy.Policy) bool { return recurring.Name == p.Name })
	switch {
	case i < 0:
		return Cause{}, nil
	case x.limits == nil || !x.mayBeFull(i):
		return Cause{}, x.provers[p.Name]
	}
	use := x.limits[i]
	if x.policies[i].DownByDefault && plan.ExcusesAmong(use.out, use.selected, use.voters) { // all hosts were counted
		return Cause{}, x.provers[p.Name]
	}
	detail := fmt.Sprintf("policy %s cannot start any host: %d of %s offline (unavailable: %s)", p.Name, use.out, fleet.Count(use.selected), x.policies[i].Down)
	return Cause{Code: reason.BudgetFull, Policy: p.Name, Detail: detail}, x.provers[p.Name]
}

// proofGap returns why the hosts of a policy cannot prove an update, or "".
func (s *Situation) proofGap(i int, by *Policy) string {
	if by.provers == nil {
		return ""
	}
	var freshAfter time.Time
	if seen := s.firstSeen(i); s.Now.Sub(seen) < provingPatience {
		freshAfter = seen.Add(s.Ahead + mirrorSkew)
	}
	return by.provers.Gap(s.filter(by), s.List.Platform, s.List.Updates[i].Release().Source(), freshAfter)
}

// postpone moves a scheduled need to when its policy's windows and all freezes on the host allow the change.
func (s *Situation) postpone(n *Need) {
	hastened := n.Exploited && n.Next.IsZero()
	if n.State != Scheduled || hastened {
		return
	}
	all := slices.Concat(s.Policies, s.Others)
	at := slices.IndexFunc(all, func(p *Policy) bool { return p.Name == n.Policy })
	if at < 0 || all[at].Target.Feed != "" { // each run of a feed has its own urgency
		return
	}
	p := all[at]
	freezes := slices.Clip(p.Freezes)
	for _, other := range all {
		if other.stored && other != p && p.MayDrain() && p.Urgency != policy.Emergency {
			freezes = append(freezes, other.Freezes...)
		}
	}
	due := state.Later(n.Next, s.Now.Add(s.Ahead))
	if open := command.OpenFrom(p.WindowsIn(0), freezes, due); open.After(due) {
		n.Next = open
	}
}
