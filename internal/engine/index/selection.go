package index

import (
	"maps"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// selection caches which slots match a rollout's selector, because reading a host's labels is the slowest part of a scan.
// A nil selection has all hosts.
type selection struct {
	selector fleet.Selector
	matches  []bool
}

func (s *selection) has(i int32) bool { return s == nil || s.matches[i] }

// selectionOf returns the selection of a rollout, and whether the work was enough to cover all slots.
func (m *Index) selectionOf(r *rollout.Rollout, work *Work) (*selection, bool) {
	if r.Policy.Select.All() {
		return nil, true
	}
	s := m.selections[r.ID]
	if s == nil {
		s = &selection{r.Policy.Select, make([]bool, 0, cap(m.Hosts))}
		m.selections[r.ID] = s
	}
	for _, x := range m.Hosts[len(s.matches):] {
		if !work.Spend() {
			return s, false
		}
		s.matches = append(s.matches, x.Status != nil && s.selector.Matches(x.Status.Labels))
	}
	return s, true
}

// selecting works on the selections of the watched rollouts, and reports whether they are complete.
func (m *Index) selecting(now time.Time, work *Work) bool {
	maps.DeleteFunc(m.selections, func(id string, _ *selection) bool { return m.state.Rollout(id) == nil })
	for r := range m.faults.Each(m.state.Watched(now)) {
		if _, complete := m.selectionOf(r, work); !complete {
			return false
		}
	}
	return true
}

// reselect follows a change of the labels in slot i.
func (m *Index) reselect(i int32) {
	for _, s := range m.selections {
		if int(i) < len(s.matches) {
			s.matches[i] = s.selector.Matches(m.Hosts[i].Status.Labels)
		}
	}
}
