package index

import (
	"maps"
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// offer is what a complete rollout has for hosts that come later. It is looked at
// for each host that changes, so that no planner is needed while nobody takes it.
type offer struct {
	*eligible.Terms
	hosts map[int32]struct{} // that would get something
	// slots is how many it has been asked about.
	slots    int32
	revision int
}

// offering follows which rollouts are complete, and reports whether the work was enough for their hosts.
func (m *Index) offering(now time.Time, work *Work) bool {
	maps.DeleteFunc(m.offers, func(_ string, o *offer) bool {
		r := o.Rollout
		return m.state.Rollout(r.ID) != r || r.Phase != rollout.PhaseComplete || o.revision != m.state.Revision(r)
	})
	for _, id := range m.state.RolloutIDs {
		r, o := m.state.Rollout(id), m.offers[id]
		if r.Phase != rollout.PhaseComplete || !m.faults.Focus(id) {
			continue
		}
		if o == nil {
			o = &offer{Terms: eligible.NewTerms(m.state, m.view, r, now), hosts: map[int32]struct{}{}, revision: m.state.Revision(r)}
			m.offers[id] = o
		}
		for ; o.slots < m.slots(); o.slots++ {
			if !work.Spend() {
				m.faults.Focus("")
				return false
			}
			m.offered(o, o.slots, now)
		}
	}
	m.faults.Focus("")
	return true
}

// offered notes whether host i would get something.
func (m *Index) offered(o *offer, i int32, now time.Time) {
	if m.takes(o, i, now) {
		o.hosts[i] = struct{}{}
	} else if len(o.hosts) > 0 {
		delete(o.hosts, i)
	}
}

func (m *Index) takes(o *offer, i int32, now time.Time) bool {
	x, r := &m.Hosts[i], o.Rollout
	switch h := x.Decided; {
	case x.Status == nil, h != nil && h.Gone != "", m.state.Taken(h, r),
		x.Status.Unheard, !r.Policy.Select.Matches(x.Status.Labels):
		return false
	}
	_, b := o.Offer(x.Status, now)
	m.awaitLease(i, b)
	return b == nil
}

// Idle says that a complete rollout has nobody to admit.
func (m *Index) Idle(r *rollout.Rollout) bool {
	o := m.offers[r.ID]
	return o != nil && len(o.hosts) == 0
}

// spare is for how long a planner is kept that nobody needs.
const spare = time.Minute

// forget drops what is kept of rollouts that need it no more: it can be made again.
func (m *Index) forget(now time.Time) {
	maps.DeleteFunc(m.planners, func(_ way, p *Planner) bool {
		r := p.Rollout
		return m.state.Rollout(r.ID) != r || (r.Phase.Over() || m.Idle(r)) && now.Sub(p.used) > spare
	})
	maps.DeleteFunc(m.batches, func(id string, b *batch) bool { return m.state.Rollout(id) == nil && b.hosts == 0 })
}
