package index

import (
	"iter"
	"strings"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Class names the hosts that a rollout can compare with each other: of one hardware,
// and of the same waves. Waves take a sample of what they select, so within a
// class chance alone says who has the patch; between classes the crash rates
// may differ many times over, and with them the arms.
type Class struct {
	hardware string
	waves    uint64 // those with a selector that takes them, as bits
}

// ClassOf is the class of a host.
func (p *Planner) ClassOf(seen *inventory.HostStatus) Class {
	c := Class{hardware: seen.Labels["hardware"]}
	var labels fleet.Labels
	for i, w := range p.Rollout.Policy.Waves {
		if w.Select == nil {
			continue
		}
		if labels == nil {
			labels = p.Labels(seen)
		}
		if w.Select.Matches(labels) {
			c.waves |= 1 << (i % 64)
		}
	}
	return c
}

// PeersOf are the hosts of a class, found out once as members are.
func (m *Index) PeersOf(p *Planner, c Class) []int32 {
	if p.alike == nil {
		p.alike = map[Class][]int32{}
		for i, x := range m.All() {
			its := p.ClassOf(x.Status)
			p.alike[its] = append(p.alike[its], i)
		}
	}
	return p.alike[c]
}

// Members are the hosts of a failure domain. Whose label has which value is
// found out once, and again when a host gets other labels.
func (m *Index) Members(domain string) []int32 {
	key, value, _ := strings.Cut(domain, "=")
	by := m.labelled[key]
	if by == nil {
		by = map[string][]int32{}
		for i, x := range m.All() {
			if v, ok := x.Status.Labels[key]; ok {
				by[v] = append(by[v], i)
			}
		}
		if m.labelled == nil {
			m.labelled = map[string]map[string][]int32{}
		}
		m.labelled[key] = by
	}
	return by[value]
}

// Labelled are the labels of all hosts that have not been replaced.
func Labelled(s *state.State, v *inventory.Inventory) iter.Seq[fleet.Labels] {
	return func(yield func(fleet.Labels) bool) {
		for id, seen := range v.ByID {
			if h := s.Decided(id); (h == nil || h.Gone == "") && !yield(seen.Labels) {
				return
			}
		}
	}
}
