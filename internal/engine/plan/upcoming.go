package plan

import "slices"

// Upcoming returns up to n hosts that wave w will probably admit next. It ignores budgets,
// changes nothing, and looks at every host. soonFit reports whether the wait of a host that keeps its place is about to end.
func (p *Planner) Upcoming(w, n int, soonFit func(host int32) bool) (hosts []int32) {
	n = min(n, p.Room(w))
	if n <= 0 {
		return nil
	}
	slot := p.waveSlot(w)
	var waiting []entry
	for i := range p.hosts {
		x := &p.hosts[i]
		early := x.state == LivenessUnknown && soonFit(int32(i))
		candidate := x.state == Fit || early
		if !candidate || p.slot(x.wave) != slot || p.barred(x) {
			continue
		}
		e := entry{x.order, int32(i), x.rank}
		if early { // it is in no queue, so it has no current rank
			e.rank = p.rank(x)
		}
		waiting = append(waiting, e)
	}
	slices.SortFunc(waiting, entry.compare)
	for _, e := range waiting[:min(len(waiting), n)] {
		hosts = append(hosts, e.host)
	}
	return hosts
}
