package index

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Work is how many more hosts a step may visit. The index is built in steps, so that a large fleet never stalls the caller.
type Work int

func unlimited() *Work { return new(Work(math.MaxInt)) }

// Spend reports whether one more host may be visited.
func (w *Work) Spend() bool {
	*w--
	return *w >= 0
}

// basis is what makes the index start anew when it changes.
type basis struct {
	decided state.Basis
	known   inventory.Basis
	trials  [2]int // see state.TrialsOver
	shards  shardBasis
	// stoppedReverts have the rollouts whose reverts keep no update from a host.
	stoppedReverts string
}

func (v *View) basisAt(s *state.State, now time.Time) basis {
	b := basis{decided: s.Basis(), known: v.Basis(now), shards: shardBasisOf(s, v.Board, now)}
	for _, id := range s.RolloutIDs {
		if r := s.Rollout(id); r.TakesBack() && eligible.RevertStopped(s, v.Inventory, r) {
			b.stoppedReverts += id
		}
	}
	b.trials[0], b.trials[1] = s.TrialsOver(now)
	return b
}

// validFor reports whether the index, which may be nil, can be brought up to date host by host.
func (m *Index) validFor(s *state.State, b basis) bool {
	return m != nil && m.state == s && m.seq <= s.Seq() && m.Given <= s.Seq() && m.basis == b
}

func newIndex(s *state.State, v *inventory.Inventory, faults *Faults, b basis) *Index {
	return &Index{
		state: s, view: v, faults: faults, basis: b, learned: s.Learned(), Revoked: revoked(s, v), Hosts: make([]Host, 0, inventory.WithRoom(len(v.Slots()))),
		planners: map[way]*Planner{}, selections: map[string]*selection{}, offers: map[string]*offer{}, batches: map[string]*batch{}, fleetRate: plan.NewFleetRateLimit(b.known.Rate),
	}
}

// follow brings the index up to date with the state and the inventory, and reports whether the work was enough for that.
func (v *View) follow(s *state.State, now time.Time, work *Work) bool {
	v.Faults.Begin(StageTracking)
	v.Compact()
	b, news, changes := v.basisAt(s, now), v.TakeNews(), s.TakeChanges()
	if v.index.validFor(s, b) {
		v.index.apply(news, changes, now)
	} else {
		v.Reset()
		v.index = newIndex(s, v.Inventory, &v.Faults, b)
		v.index.missedAdmission = v.discarded > s.Seq()
		v.builds++
	}
	return v.index.complete(now, work)
}

// apply takes in what has happened to single hosts. It skips the slots that the index is yet to read.
func (m *Index) apply(news inventory.News, changes []state.HostChange, now time.Time) {
	for _, seen := range news.Left {
		m.remove(seen, now)
	}
	m.forget(now)
	if m.learned != m.state.Learned() { // the expected durations have changed
		m.learned = m.state.Learned()
		maps.DeleteFunc(m.planners, func(_ way, p *Planner) bool {
			return p.Rollout.Policy.Target.Disrupts() || p.Rollout.Policy.Debt.Reboot > 0
		})
	}
	slots := make([]int32, len(changes))
	for n, c := range changes { // a loop of its own lets the cache misses overlap
		slots[n] = -1
		if i, ok := m.view.Place(c.ID); ok && i < m.slots() {
			slots[n] = i
		} else if _, revoked := m.view.Revoked[c.ID]; revoked { // while its record was being stored
			m.noteRevoked(c.ID)
		}
	}
	for n, c := range changes {
		if i := slots[n]; i >= 0 {
			m.decided(i, c.Host)
			m.touch(i)
			m.start(i)
			m.refit(i, now)
			m.count(i, now)
			if m.view.Pulses[i].Silent {
				m.revisit(i)
			}
		}
		for _, id := range m.view.StandIns[c.ID] { // it may be replaced only now
			if i, ok := m.view.Place(id); ok && i < m.slots() {
				m.touch(i)
			}
		}
	}
	for _, seen := range news.Changed {
		if i := seen.Place - 1; i < m.slots() && m.Hosts[i].Status == seen {
			m.noted(i, now)
			m.touch(i)
			m.refit(i, now)
		}
	}
	m.missedAdmission = m.missedAdmission && m.seq == m.state.Seq()
	m.endLeases(now)
	m.stale = m.stale || news.Lost
}

// complete reads the new slots, and looks for what time alone has changed.
func (m *Index) complete(now time.Time, work *Work) bool {
	m.seq, m.at, m.missed = m.state.Seq(), time.Time{}, nil
	for _, seen := range m.view.Slots()[len(m.Hosts):] {
		if !work.Spend() {
			return false
		}
		m.add(seen, now)
	}
	if !m.offering(now, work) || !m.selecting(now, work) {
		return false
	}
	m.scan(now)
	for _, p := range m.planners { // readers take them as they are
		if m.faults.Focus(p.Rollout.ID) && m.usable(p, now) {
			m.refresh(p, now)
		}
	}
	m.faults.Focus("")
	m.at = now
	return true
}

// add appends a slot. seen is nil if its host has left.
func (m *Index) add(seen *inventory.HostStatus, now time.Time) {
	i := m.slots()
	m.Hosts = append(m.Hosts, Host{Status: seen})
	m.moved++
	m.labelled = nil
	m.revisit(i)
	if seen == nil {
		m.vacant++
	} else {
		m.read(i, now)
	}
	for _, p := range m.planners {
		if p.knows(i - 1) {
			m.fill(p, now, unlimited())
		}
	}
}

// read takes up what is known of the host in a new slot.
func (m *Index) read(i int32, now time.Time) {
	x := &m.Hosts[i]
	m.clearRelabelled(x)
	m.view.Pulses[i].Counted = false
	x.saw()
	m.decided(i, m.state.Decided(x.Status.ID))
	m.count(i, now)
	m.touch(i)
	for a := range x.Decided.Disruptions() {
		x.started = state.Later(x.started, a.At)
		if now.Sub(a.At) < m.basis.known.Rate.Per {
			m.fleetRate.Started(a.At)
		}
	}
}

func (m *Index) clearRelabelled(x *Host) {
	if !m.private && x.Status.Relabelled {
		x.Status.Relabelled = false
	}
}

// noteRevoked adds a host to Revoked if something was decided for it.
func (m *Index) noteRevoked(id fleet.HostID) {
	if at, listed := slices.BinarySearch(m.Revoked, id); !listed && m.state.Decided(id) != nil {
		m.Revoked = slices.Insert(m.Revoked, at, id)
	}
}

// remove vacates the slot of a revoked host. Its starts stay in the rates that have counted them.
func (m *Index) remove(seen *inventory.HostStatus, now time.Time) {
	i, h := seen.Place-1, m.state.Decided(seen.ID)
	m.noteRevoked(seen.ID)
	for _, p := range m.planners {
		if !p.knows(i) {
			p.countFormer(h)
			continue
		}
		p.Set(i, plan.Host{State: plan.Absent})
		p.Tasks[i], p.alike = nil, nil
		delete(p.Blocks, i)
	}
	if i >= m.slots() {
		return
	}
	for _, o := range m.offers {
		delete(o.hosts, i)
	}
	m.Hosts[i].Decided = nil
	m.count(i, now)
	m.Hosts[i] = Host{}
	m.Unread = slices.DeleteFunc(m.Unread, func(unread int32) bool { return unread == i })
	m.Examined = min(m.Examined, len(m.Unread))
	m.vacant++
	m.moved++
	m.labelled = nil
	m.revisit(i)
}
