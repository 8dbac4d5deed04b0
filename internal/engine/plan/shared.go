package plan

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/peers"
)

// Condition is what quorums and shared limits need to know about a host, beside Host.Out.
type Condition struct {
	// Harmless is set if its change takes it out of no service, so that other policies' limits do not apply.
	Harmless bool
	// Returning is set if it is out or failing for a cause that ends by itself, such as an action.
	Returning bool
	// Failing is set if it is probably not serving. It then counts as down in quorums.
	Failing bool
	// Ordered is set if afloat has taken it out of service. Any other host that is out is absent.
	Ordered bool
	// Harm is what the change has done to it. Only a revert asks.
	Harm Harm
	// Peers is its peer group, and Quorum what may need a majority of that. Only a default limit asks.
	Peers  peers.Group
	Quorum peers.Quorum
}

// sharing is a planner's bookkeeping for the limits that policy.Under has added.
type sharing struct {
	protections
	// protected counts the fit hosts of each slot that a shared limit applies to.
	protected []int
	// lastFree is where the last search for a free host of each slot has ended.
	lastFree  []int
	returning int
	began     bool // the rollout has admitted a host
}

// Policy returns the policy that is planned, with its shared limits.
func (p *Planner) Policy() *policy.Policy { return p.policy }

// SetTime sets the time for the methods that take none.
func (p *Planner) SetTime(now time.Time) { p.now = now }

// Repairs lets failing hosts start one at a time even if other members of their quorum fail too. A revert may be their only cure.
func (p *Planner) Repairs() { p.repairs = true }

// SetCondition updates Host.Condition.
func (p *Planner) SetCondition(i int32, c Condition) {
	if x := &p.hosts[i]; x.Condition != c && x.state != Absent {
		p.countState(i, -1)
		x.Condition = c
		p.countState(i, 1)
		p.enqueue(i)
	}
}

// InQuorum reports whether a quorum counts host i. Condition.Failing means nothing for other hosts.
func (p *Planner) InQuorum(i int32) bool {
	return slices.ContainsFunc(p.groupsOf(&p.hosts[i]), func(g int32) bool { return p.policy.Budgets[p.groups[g].budget].Unavailable.Quorum })
}

// frozen returns the stored policy whose freeze stops a host now, or nil, and until when.
func (p *Planner) frozen(x *host) (*policy.Limits, time.Time) {
	for _, owner := range p.classes[x.class].frozenBy {
		if x.Harmless && !p.policy.Owns(owner) {
			continue
		}
		if p.now.Before(p.calendar.Sure) {
			return owner, p.calendar.Sure
		}
		if f, ok := owner.FreezeAt(p.now.Add(p.calendar.Ahead)); ok {
			return owner, f.Until.Add(-p.calendar.Ahead)
		}
	}
	return nil, time.Time{}
}

func (p *Planner) freezeBlock(x *host) *Block {
	owner, until := p.frozen(x)
	if owner == nil {
		return nil
	}
	b := &Block{Code: reason.OutsideWindow, Budget: "window", Policy: owner.Policy, Text: p.calendar.Why, Until: until}
	if f, ok := owner.FreezeAt(p.now.Add(p.calendar.Ahead)); ok {
		b.Text = owner.Describe(f)
	}
	return b
}

// ownerIn returns the policy for which a shared budget protects a host in group g, or nil.
func (p *Planner) ownerIn(g int32, x *host) *policy.Owner {
	if !x.protected || x.Harmless {
		return nil
	}
	return p.classes[x.class].owners[&p.policy.Budgets[p.groups[g].budget]]
}

// shortWait is how long a wave waits for a shared limit that frees with time.
const shortWait = time.Hour

// lastingGate returns a gate of a shared budget that stops a host, and that the actions under way will not open.
func (p *Planner) lastingGate(x *host) (g int32, k kind, until int64) {
	for _, g := range p.groupsOf(x) {
		if p.ownerIn(g, x) == nil {
			continue
		}
		if k, until := p.shut(g, x); k != none && !p.opensSoon(&p.groups[g], k, until) {
			return g, k, until
		}
	}
	return none, none, 0
}

func (p *Planner) opensSoon(gr *group, k kind, until int64) bool {
	switch {
	case k == gateShards:
		return !p.others.Pending[gr.budget].Lasts
	case until != 0:
		return until <= p.now.Add(shortWait).UnixNano()
	case k == gateDomain:
		return p.returning > 0
	}
	awaitsReading := gr.measured() && gr.reading.At.IsZero()
	return gr.returning > 0 || awaitsReading
}

// barred reports whether Barred would return a block, without the cost of its text.
func (p *Planner) barred(x *host) bool {
	if owner, _ := p.frozen(x); owner != nil {
		return !p.now.Before(p.calendar.Sure)
	}
	_, k, _ := p.lastingGate(x)
	return k != none
}

// Barred returns the stored limit that keeps a fit host from starting for more than a short while, or nil.
func (p *Planner) Barred(i int32) *Block {
	if p.State(i) != Fit || !p.barred(&p.hosts[i]) {
		return nil
	}
	x := &p.hosts[i]
	if b := p.freezeBlock(x); b != nil {
		return b
	}
	g, k, until := p.lastingGate(x)
	return p.blockFor(x, g, k, until)
}

// blockFor is block with the name that the host's own policy has for a shared budget.
func (p *Planner) blockFor(x *host, g int32, k kind, until int64) *Block {
	spec, owner := &p.policy.Budgets[p.groups[g].budget], p.ownerIn(g, x)
	if owner == nil {
		return p.block(spec.Name, g, k, until)
	}
	b := p.block(owner.String(), g, k, until)
	b.Policy, b.Shared = owner.Policy, spec
	return b
}
