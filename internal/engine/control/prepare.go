package control

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// Prepare does a part of the work on all hosts that the next Decide would do at once, and reports whether none is left.
// The caller may change the inventory between calls. Decide returns the same record with or without it.
//
// It also makes the planners of the rollouts that shown selects, so that View.Read has them. shown may be nil.
func Prepare(s *state.State, v *index.View, now time.Time, work index.Work, shown func(*rollout.Rollout) bool) bool {
	m, ready := v.Step(s, now, &work)
	if !ready {
		return false
	}
	for _, id := range s.RolloutIDs {
		r := s.Rollout(id)
		if v.Faults.Of(id) != nil {
			continue
		}
		mayAdmit := !r.Phase.Ending() && !m.Index.Idle(r)
		needsResult := r.Phase == rollout.PhaseComplete && r.AwaitsResult()
		isShown := shown != nil && !r.Phase.Ending() && shown(r)
		needsPlanner := mayAdmit || needsResult || isShown
		if needsPlanner && !m.Plan(r, false, &work) {
			return false
		}
		revertsInTurns := r.TakesBack() && r.Policy.Disrupts()
		if revertsInTurns && !m.Plan(r, true, &work) {
			return false
		}
	}
	return len(v.Faults.All()) > 0 || skipQuietReports(m, &v.Faults, &work)
}

// skipQuietReports marks the reports as read from which nothing follows, unless one turn can read all that are left.
func skipQuietReports(m *index.Moment, faults *index.Faults, work *index.Work) bool {
	x := m.Index
	if len(x.Unread)-x.Examined <= maxHosts {
		return true
	}
	t := &turn{Moment: m, faults: faults, judge: Judge{Moment: m}}
	end := x.Examined
	for end < len(x.Unread) && work.Spend() {
		t.rec, t.hosts = m.State.NextRecord(m.Now), 0
		if i := x.Unread[end]; t.ingestOne(&x.Hosts[i]) {
			x.Unread[x.Examined] = i
			x.Examined++
		} else {
			x.Hosts[i].Unread = false
		}
		end++
	}
	x.Unread = slices.Delete(x.Unread, x.Examined, end)
	return len(x.Unread)-x.Examined <= maxHosts
}
