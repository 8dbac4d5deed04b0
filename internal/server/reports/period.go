package reports

import (
	"cmp"
	"slices"
	"sort"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/history"
)

// period is the time that a report covers, in Unix seconds.
type period struct {
	since, until int64
	gaps         []history.Gap // ordered, disjoint and within the period
	before       []int64       // total length of the gaps before each one, and of all
	midnights    []int64       // known time at the start of each day, and at the end of the last
}

func newPeriod(q query, s *history.Snapshot) period {
	p := period{since: q.since, until: q.until, before: []int64{0}}
	all := append([]history.Gap{{From: q.since, Until: s.Start}}, s.Gaps...)
	slices.SortFunc(all, func(a, b history.Gap) int { return cmp.Compare(a.From, b.From) })
	for _, g := range all {
		g.From, g.Until = max(g.From, p.since), min(g.Until, p.until)
		if n := len(p.gaps); n > 0 && g.From <= p.gaps[n-1].Until {
			p.gaps[n-1].Until = max(p.gaps[n-1].Until, g.Until)
		} else if g.From < g.Until {
			p.gaps = append(p.gaps, g)
		}
	}
	for i, g := range p.gaps {
		p.before = append(p.before, p.before[i]+g.Until-g.From)
	}
	for d := range p.days() + 1 {
		midnight := p.known(p.midnight(d))
		p.midnights = append(p.midnights, midnight)
	}
	return p
}

// known returns the seconds with data from the period's start up to a time. Differences of its
// results are lengths that leave out the gaps and everything outside the period.
func (p *period) known(t int64) int64 {
	t = min(max(t, p.since), p.until)
	i := sort.Search(len(p.gaps), func(i int) bool { return p.gaps[i].Until > t })
	if i < len(p.gaps) {
		t = min(t, p.gaps[i].From)
	}
	return t - p.since - p.before[i]
}

// timeAt returns the earliest time for which known returns a number of seconds.
func (p *period) timeAt(known int64) int64 {
	i := sort.Search(len(p.gaps), func(i int) bool { return p.known(p.gaps[i].From) >= known })
	return p.since + known + p.before[i]
}

// days is the number of UTC days that the period touches.
func (p *period) days() int { return p.day(p.until-1) + 1 }

// day returns the index of the day that contains a time.
func (p *period) day(t int64) int {
	return int(max(min(t, p.until-1), p.since)/history.DaySeconds - p.since/history.DaySeconds)
}

// midnight returns the start of a day.
func (p *period) midnight(day int) int64 {
	return (p.since/history.DaySeconds + int64(day)) * history.DaySeconds
}

// onDay returns how much of a span lies in a day that it touches. The span's ends are results of known.
func (p *period) onDay(day int, from, until int64) int64 {
	return min(until, p.midnights[day+1]) - max(from, p.midnights[day])
}

// dayEnds returns the range of days at whose end an interval is in progress.
func (p *period) dayEnds(from, until int64) (first, after int) {
	if until > p.until {
		return p.day(from - 1), p.days()
	}
	return p.day(from - 1), p.day(until - 1)
}

func (p *period) unknown() (periods []api.Period, seconds int64) {
	periods = []api.Period{}
	for _, g := range p.gaps {
		periods = append(periods, api.Period{Since: timeOf(g.From), Until: timeOf(g.Until)})
	}
	return periods, p.before[len(p.gaps)]
}
