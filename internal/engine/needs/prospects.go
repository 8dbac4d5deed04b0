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
)

// mirrorSkew is how much later one archive may offer an update than another.
const mirrorSkew = time.Hour

// prospect is what the hosts of a stored policy say about its next run.
type prospect struct {
	// provers is nil unless another policy names it in packages.from.
	provers *eligible.Provers
	// halt is set if offline hosts use up its "unavailable".
	halt Cause
}

func prospectsOf(s *state.State, v *inventory.Inventory, now time.Time) map[string]prospect {
	all := s.RecurringPolicies()
	if len(all) == 0 {
		return nil
	}
	var down []*inventory.HostStatus
	for _, h := range v.ByID {
		if now.Sub(h.Heard) > provingPatience && !h.Ephemeral && eligible.Agentless(h) == nil {
			down = append(down, h)
		}
	}
	out := map[string]prospect{}
	for _, p := range all {
		x := prospect{halt: exhausted(v, p, down)}
		if slices.ContainsFunc(all, func(other *policy.Policy) bool { return other.Packages.From == p.Name }) {
			x.provers = eligible.ProversOf(s, v, p, now)
		}
		out[p.Name] = x
	}
	return out
}

// exhausted returns a cause if the hosts that are down leave a policy no room to start another.
func exhausted(v *inventory.Inventory, p *policy.Policy, down []*inventory.HostStatus) Cause {
	counts := func(h *inventory.HostStatus) bool {
		acts := h.Mode == fleet.ModeAct || plan.CountsObservers(p.Select, "")
		return acts && p.Select.Matches(h.Labels)
	}
	out, selected := 0, 0
	for _, h := range down {
		if counts(h) {
			out++
		}
	}
	if out == 0 || p.Down.Zero() || !p.Target.Disrupts() || v.Board != nil { // other shards add to the limit
		return Cause{}
	}
	for _, h := range v.ByID {
		if counts(h) {
			selected++
		}
		if p.Down.Of(selected) > out {
			return Cause{}
		}
	}
	return Cause{Code: reason.BudgetFull, Policy: p.Name,
		Detail: fmt.Sprintf("policy %s cannot start any host: %d of %s offline (unavailable: %s)", p.Name, out, fleet.Count(selected), p.Down)}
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
