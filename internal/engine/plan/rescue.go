package plan

import (
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

// Harm is what a change has done to a host.
type Harm uint8

// The values of Harm, the least first.
const (
	Unharmed Harm = iota
	// Impaired hosts have failed with the change, but may still serve.
	Impaired
	// LostService is for impaired hosts on which a service has died. They wait for no rate.
	LostService
	// Dead hosts serve nothing, so their revert costs no capacity.
	Dead
)

// impairedShare takes the place of a default limit for impaired hosts.
const impairedShare = 0.25

func (p *Planner) countHarmed(i int32, d int) {
	switch x := &p.hosts[i]; {
	case x.Harm == Unharmed || x.state != Fit:
	case d < 0:
		delete(p.harmed, i)
	case p.harmed == nil:
		p.harmed = map[int32]bool{i: true}
	default:
		p.harmed[i] = true
	}
}

// Harm returns that of host i.
func (p *Planner) Harm(i int32) Harm { return p.hosts[i].Harm }

// Rescue is Next for the hosts that the change has harmed. A dead one starts at once, and counts in no rate.
func (p *Planner) Rescue(now time.Time, limit int) (out []int32) {
	p.tick(now)
	for _, i := range slices.Sorted(maps.Keys(p.harmed)) {
		switch x := &p.hosts[i]; {
		case len(out) == limit:
			return out
		case x.Harm == Dead:
			p.takeOut(i)
		case p.hasRoomForImpaired(x):
			p.take(i)
		default:
			continue
		}
		out = append(out, i)
	}
	return out
}

// hasRoomForImpaired keeps the budgets that protect data. Absent hosts alone fill no other limit.
func (p *Planner) hasRoomForImpaired(x *host) bool {
	if p.others.unknown() != nil || x.Harm < LostService && p.bound() != nil || p.others.TheirTurn {
		return false
	}
	far, down := p.others.All, p.policy.Down
	first := p.out == p.absent && far.Out == far.Absent
	if p.policy.DownByDefault && !down.Zero() {
		down = policy.Amount{Share: impairedShare}
	}
	waived := x.out || first && !down.Quorum
	if !waived && p.exceeds(down) != nil {
		return false
	}
	for _, g := range p.groupsOf(x) {
		k, _ := p.shut(g, x)
		spare := first && k == gateCap && !p.policy.Budgets[p.groups[g].budget].Guards()
		if k != none && !spare {
			return false
		}
	}
	return true
}
