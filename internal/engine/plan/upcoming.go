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
	next := firstEntries{n: n}
	for i := range p.hosts {
		x := &p.hosts[i]
		waits := x.state == LivenessUnknown
		candidate := x.state == Fit || waits
		if !candidate || p.slot(x.wave) != slot || p.barred(x) {
			continue
		}
		e := entry{x.order, int32(i), x.rank}
		if waits { // it is in no queue, so it has no current rank
			e.rank = p.rank(x)
		}
		if next.excludes(e) {
			continue
		}
		if !waits || soonFit(e.host) {
			next.add(e)
		}
	}
	for _, e := range next.sorted() {
		hosts = append(hosts, e.host)
	}
	return hosts
}

// firstEntries finds the first n of many entries, without sorting all of them. n must be positive.
type firstEntries struct {
	n    int
	kept []entry
	full bool // kept starts with n sorted entries
}

// excludes reports whether n entries are known to come before e.
func (f *firstEntries) excludes(e entry) bool { return f.full && f.kept[f.n-1].Before(e) }

func (f *firstEntries) add(e entry) {
	f.kept = append(f.kept, e)
	if len(f.kept) == 2*f.n {
		f.kept, f.full = f.sorted(), true
	}
}

func (f *firstEntries) sorted() []entry {
	slices.SortFunc(f.kept, entry.compare)
	return f.kept[:min(len(f.kept), f.n)]
}
