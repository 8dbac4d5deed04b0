package index

import (
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Upcoming names the hosts that are next in a package rollout. They download while they wait, so
// that they do not use up the budget for that. It is only a hint: losing it changes only timing.
type Upcoming struct {
	// Sets has the set that each of those hosts will be ordered to install.
	Sets map[fleet.HostID]*packages.Set
	next time.Time
}

const (
	// lookAhead is how many hosts download for each one that is updating. It bounds the load on the archive.
	lookAhead = 2
	// behindCanary is how many hosts may download while a canary updates, because many start at once
	// after it. Each refresh adds only some of them, which spreads the load on the archive.
	behindCanary, addedBehindCanary = 16, 4
	// Finding the hosts reads the whole fleet, so a larger one is looked at less often.
	upcomingEvery, upcomingPerHost = time.Second, 100 * time.Microsecond
)

// Refresh updates Sets if that is due, and returns the hosts that are new in it. m may be nil.
func (u *Upcoming) Refresh(m *Moment) (added []fleet.HostID) {
	if m == nil || m.Now.Before(u.next) {
		return nil
	}
	before := u.Sets
	u.Sets = map[fleet.HostID]*packages.Set{}
	for _, r := range m.State.Active() {
		w, opened := r.Current()
		if len(r.UsedSets) == 0 || r.Phase != rollout.PhaseRunning || r.Hold.Rule != "" || !opened || r.ActingIn(w) == 0 {
			continue
		}
		u.next = m.Now.Add(max(upcomingEvery, time.Duration(m.Index.Len())*upcomingPerHost))
		p := m.Planner(r)
		n := lookAhead * r.ActingIn(w)
		if len(r.Canaries) > 0 {
			n = max(n, min(len(before)+addedBehindCanary, behindCanary))
		}
		for _, i := range p.Upcoming(w, n, p.awaitsCanary) {
			task := p.Tasks[i]
			if task == nil { // the planner keeps no task for a blocked host
				task, _ = p.terms.Offer(m.Index.Hosts[i].Status, m.Now)
			}
			if task == nil {
				continue
			}
			id, set := m.Index.Hosts[i].Status.ID, task.Set()
			if u.Sets[id] = set; before[id] != set {
				added = append(added, id)
			}
		}
	}
	return added
}

// awaitsCanary reports whether host i waits for another host's test of an update.
func (p *Planner) awaitsCanary(i int32) bool {
	b := p.Blocks[i]
	return b != nil && b.Code == reason.UpdateOnTrial
}
