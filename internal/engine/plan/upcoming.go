package plan

import "slices"

// Upcoming returns up to n hosts that wave w will probably admit next. It ignores budgets,
// changes nothing, and looks at every host.
func (p *Planner) Upcoming(w, n int) (hosts []int32) {
	slot := p.waveSlot(w)
	var waiting []entry
	for i := range p.hosts {
		if x := &p.hosts[i]; x.state == Fit && p.slot(x.wave) == slot && !p.barred(x) {
			waiting = append(waiting, entry{x.order, int32(i), x.rank})
		}
	}
	slices.SortFunc(waiting, entry.compare)
	for _, e := range waiting[:max(0, min(len(waiting), n, p.Room(w)))] {
		hosts = append(hosts, e.host)
	}
	return hosts
}
