package sim

import (
	"cmp"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// place is where a host stands in one rollout, by the records.
type place struct {
	phase   rollout.HostPhase
	wave    int
	applied time.Time
}

func (h *checked) in(id string) place {
	if h.rollout == id {
		return place{h.phase, h.wave, h.applied}
	}
	return h.left[id]
}

// passLease keeps the host's current place before another rollout gives it an order.
func (h *checked) passLease(to string) {
	if h.rollout != "" && h.rollout != to && h.phase != rollout.Waiting {
		if h.left == nil {
			h.left = map[string]place{}
		}
		h.left[h.rollout] = h.in(h.rollout)
	}
	delete(h.left, to)
}

func (c *checker) reclaimed(x state.Reclaim) {
	h := c.host(x.Host)
	if h.phase.Acting() {
		c.w.fail("rollout %s takes the lease of host %s, which is %s in rollout %s", x.Rollout, x.Host, h.phase, h.rollout)
	}
	was := h.in(x.Rollout)
	h.passLease(x.Rollout)
	h.rollout, h.phase, h.wave, h.applied = x.Rollout, cmp.Or(was.phase, rollout.Soaking), was.wave, was.applied
}

// leaseIsFree checks that only an emergency takes a host during its own soak.
func (c *checker) leaseIsFree(id fleet.HostID, h *checked, m state.Move, at time.Time) {
	holder, taker := c.w.state.Rollout(h.rollout), c.w.state.Rollout(m.Rollout)
	if holder == nil || taker == nil || holder.Phase.Ending() || c.rollout(h.rollout).stopped == "its revert" || taker.Policy.Urgency == policy.Emergency {
		return
	}
	soaks := h.phase == rollout.Soaking && !c.rollout(h.rollout).closed[h.wave]
	if soaks && at.Sub(h.applied) < holder.Policy.Waves[h.wave].Soak-time.Second { // a place keeps whole seconds
		c.w.fail("rollout %s takes host %s during its soak in rollout %s", m.Rollout, id, h.rollout)
	}
}

// places checks that the state has each place as it was when the lease moved on, and that the owner of
// a live patch is the rollout that its crashes count against.
func (c *checker) places() {
	s := c.w.state
	for _, id := range c.w.view.Hosts() {
		h := s.Decided(id)
		if h == nil || h.Gone != "" {
			continue
		}
		for by, want := range c.host(id).left {
			r, got := s.Rollout(by), h.In(by)
			if r == nil {
				continue
			}
			unloaded := got.Phase == rollout.Reverted && r.Phase.Ending() && len(r.Bundles) > 0
			if same := got.Phase == want.phase && got.Wave == want.wave; !same && !unloaded {
				c.w.fail("host %s left rollout %s as %s in wave %d, and its place is %+v", id, by, want.phase, want.wave, got)
			}
		}
		owner, blamed := s.Rollout(s.Owner(h, state.LivePart).Rollout), s.PatchedBy(h, h.Live)
		if owner != nil && (blamed == nil || !blamed.SameChange(owner)) {
			c.w.fail("rollout %s owns the live patch of host %s, but its crashes count elsewhere", owner.ID, id)
		}
	}
}
