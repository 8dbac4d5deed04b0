package index

import (
	"time"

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
	// Finding the hosts sorts the whole fleet, so a larger one is looked at less often.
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
		u.next = m.Now.Add(max(upcomingEvery, time.Duration(len(m.Index.Hosts))*upcomingPerHost))
		p := m.Planner(r)
		for _, i := range p.Upcoming(w, lookAhead*r.ActingIn(w)) {
			id, set := m.Index.Hosts[i].Status.ID, p.Tasks[i].Set()
			if u.Sets[id] = set; before[id] != set {
				added = append(added, id)
			}
		}
	}
	return added
}
