package plan

import (
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/peers"
)

// A host is absent if it is out of service, and afloat has not taken it out. A written limit counts
// such hosts. A default limit excuses a few, but then keeps a majority of their peers in service,
// because those may be a quorum that nobody has declared.

// Excuses reports whether a default limit leaves out the absent hosts of a policy.
func Excuses(absent, total int) bool { return 4*absent <= total }

// KeepsMajority reports whether most of a peer group stay in service if one more host leaves it.
func KeepsMajority(out, total int) bool { return 2*(total-out-1) > total }

// absences is a planner's bookkeeping for a default limit.
type absences struct {
	// absent counts the part of Planner.out that is absent.
	absent int
	// keepsPeers is set if the policy has a default limit, of its own or inherited.
	keepsPeers bool
	peers      map[peers.Group]*peerCount
}

type peerCount struct {
	total, out, absent int
	// waiting are the hosts that may be at awaitsPeers.
	waiting []int32
}

// awaitsPeers marks a host that waits until more of its peers are in service.
const awaitsPeers = -3

func (x *host) absent() bool { return x.out && !x.Ordered }

func (c *peerCount) short() bool { return c.absent > 0 && !KeepsMajority(c.out, c.total) }

func newAbsences(p *policy.Policy) absences {
	inherited := slices.ContainsFunc(p.Budgets, func(b policy.Budget) bool { return b.Absences == policy.FewExcused })
	return absences{keepsPeers: inherited || p.DownByDefault && !p.Down.Zero()}
}

// TellsAbsent reports whether the planner needs Condition.Ordered and Condition.Peers.
func (p *Planner) TellsAbsent() bool { return p.keepsPeers || p.policy.Fix != nil }

// excused returns how many hosts of a group do not use up its budget, in this shard and in the others.
func (b *group) excused(spec *policy.Budget) int {
	absent := int(b.absent + b.far.Absent)
	if spec.Absences == policy.AllExcused || spec.Absences == policy.FewExcused && Excuses(absent, int(b.total+b.far.Hosts)) {
		return absent
	}
	return 0
}

func (p *Planner) countPeer(x *host, d int) {
	if !p.keepsPeers || !p.countsOwn(x) {
		return
	}
	c := p.peers[x.Peers]
	if c == nil {
		if p.peers == nil {
			p.peers = map[peers.Group]*peerCount{}
		}
		c = &peerCount{}
		p.peers[x.Peers] = c
	}
	c.total += d
	if x.out {
		c.out += d
	}
	if x.absent() {
		c.absent += d
	}
	if c.short() {
		return
	}
	for _, i := range c.waiting {
		if p.hosts[i].at == awaitsPeers {
			p.enqueue(i)
		}
	}
	c.waiting = nil
}

// lacksPeers reports whether a host has to stay in service, because too many of its peers are out.
// A change that drains no host costs them nothing.
func (p *Planner) lacksPeers(x *host) bool {
	// A fix may select one host, so its absent peers are among the other hosts of the inherited limit.
	noneAbsent := p.absent == 0 && p.policy.Fix == nil
	if noneAbsent || x.out || !p.keepsPeers || !p.policy.MayDrain() {
		return false
	}
	c := p.peers[x.Peers]
	return c != nil && c.short()
}

func (p *Planner) awaitPeers(i int32) {
	x := &p.hosts[i]
	x.at = awaitsPeers
	p.peers[x.Peers].waiting = append(p.peers[x.Peers].waiting, i)
}

func (p *Planner) peersBlock(x *host) *Block {
	c := p.peers[x.Peers]
	return &Block{Code: reason.BudgetFull, Budget: "unavailable", Peers: new(x.Peers),
		Text: fmt.Sprintf("%s among those with %s (the default limit keeps a majority of them in service)", outOfService(c.out, c.total), x.Peers)}
}

// counting returns the hosts that use up the policy's "unavailable", in this shard and in the others.
func (p *Planner) counting() (own int, far Count, excused bool) {
	own, far = p.out, p.others.All
	if !p.policy.DownByDefault || !Excuses(p.absent+int(far.Absent), p.counted+int(far.Hosts)) {
		return own, far, false
	}
	far.Out -= far.Absent
	return own - p.absent, far, true
}
