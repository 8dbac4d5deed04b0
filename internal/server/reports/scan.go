package reports

import (
	"maps"
	"math/bits"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// calculation reads a snapshot once, and keeps what each member contributes to a report.
type calculation struct {
	query
	period   period
	snapshot *history.Snapshot
	members  []member // by slot
	profiles []profile
	selected []int // slots; those of one host are adjacent
	days     []day
	// exposed has a bit for each member, severity and day at whose end the member needed a fix.
	exposed []uint64
	words   int // of exposed, per member and severity
}

// member is what one history.Member contributes.
type member struct {
	seconds
	from, until int64 // in the coordinates of period.known
	profile     int
	host        int // the same for all members of a host
	selected    bool
	down        []span
	waits       []wait
	// Each has a bit per severity. needed and late are about the whole period, the others about its end.
	needed, late, exposed, overdue uint8
	// openSince has, for each bit of exposed, when the oldest fix was first needed.
	openSince [history.Severities]uint32
	// unknown is set if it may have needed unreported fixes at the end of the period.
	unknown                bool
	mostOverdue            *history.Interval
	debtSince, debtDue     int64
	livePatches, estimated int
	avoided                int64
	// short counts kexec and soft reboots, of which measured have saved so many seconds.
	short, measured int
	saved           int64
}

type wait struct {
	seconds  int32
	severity history.Severity
}

// profile lists the members with equal labels, so that a selector is matched once for all of them.
type profile struct {
	labels  fleet.Labels
	members []int
}

type day struct {
	seconds
	hosts, unknown int
	waits          []int32
}

func newCalculation(s *history.Snapshot, q query) *calculation {
	c := &calculation{query: q, period: newPeriod(q, s), snapshot: s, members: make([]member, len(s.Members))}
	c.days = make([]day, c.period.days())
	profiles, hosts := map[history.Profile]int{}, make(map[fleet.HostID]int, len(s.Members))
	for slot, recorded := range s.Members {
		if recorded == nil || recorded.From > q.until || recorded.Until <= max(q.since, s.Start) {
			continue
		}
		m := &c.members[slot]
		m.from, m.until = c.period.known(recorded.From), c.period.known(recorded.Until)
		if m.observed = m.until - m.from; m.observed == 0 && recorded.From < q.since {
			continue // all its time in the period is unknown
		}
		var known bool
		if m.profile, known = profiles[recorded.Profile]; !known {
			m.profile, profiles[recorded.Profile] = len(c.profiles), len(c.profiles)
			c.profiles = append(c.profiles, profile{labels: recorded.Profile.Labels()})
		}
		if m.host, known = hosts[recorded.Host]; !known {
			m.host, hosts[recorded.Host] = slot, slot
		}
		c.profiles[m.profile].members = append(c.profiles[m.profile].members, slot)
	}
	c.selected = c.matching(q.selector)
	for _, slot := range c.selected {
		c.members[slot].selected = true
	}
	return c
}

// matching returns the members that a selector matches, with those of one host adjacent. It
// ignores terms about facts that are not recorded.
func (c *calculation) matching(sel fleet.Selector) (slots []int) {
	var shared, own []fleet.Term // own terms are about a host's name or ID
	for _, t := range sel.Terms() {
		if t.Key == "name" || t.Key == "host" {
			t.Values = slices.Sorted(slices.Values(t.Values))
			own = append(own, t)
		} else if !unrecorded(t.Key) {
			shared = append(shared, t)
		}
	}
	for _, p := range c.profiles {
		fails := func(t fleet.Term) bool { return !t.Matches(p.labels) || fleet.IsFact(t.Key) && p.labels[t.Key] == "" }
		if !slices.ContainsFunc(shared, fails) {
			slots = append(slots, p.members...)
		}
	}
	for _, t := range own {
		slots = slices.DeleteFunc(slots, func(slot int) bool {
			_, listed := slices.BinarySearch(t.Values, c.label(slot, t.Key))
			return t.Op == fleet.OpIn && !listed || t.Op == fleet.OpNotIn && listed || t.Op == fleet.OpNotExists
		})
	}
	for i, slot := range slots { // sorting numbers is several times faster than with a function
		slots[i] = c.members[slot].host<<32 | slot
	}
	slices.Sort(slots)
	for i := range slots {
		slots[i] &= 1<<32 - 1
	}
	return slots
}

func (c *calculation) label(slot int, key string) string {
	switch key {
	case "name":
		return c.snapshot.Members[slot].Name
	case "host":
		return string(c.snapshot.Members[slot].Host)
	}
	return c.profiles[c.members[slot].profile].labels[key]
}

// groupBy divides members by the value of a label, and keeps their order.
func (c *calculation) groupBy(slots []int, key string) (values []string, groups map[string][]int) {
	groups = map[string][]int{}
	for _, slot := range slots {
		value := c.label(slot, key)
		groups[value] = append(groups[value], slot)
	}
	return slices.Sorted(maps.Keys(groups)), groups
}

// eachHost calls visit with the members of each host.
func (c *calculation) eachHost(slots []int, visit func(slots []int)) {
	for len(slots) > 0 {
		n := 1
		for n < len(slots) && c.members[slots[n]].host == c.members[slots[0]].host {
			n++
		}
		visit(slots[:n])
		slots = slots[n:]
	}
}

// scan reads all intervals of the period.
func (c *calculation) scan() error {
	c.words = (len(c.days) + 63) / 64
	c.exposed = make([]uint64, len(c.members)*history.Severities*c.words)
	return c.snapshot.Each(c.since, c.until, func(iv *history.Interval) {
		switch m := &c.members[iv.Member]; {
		case iv.Kind.Down():
			c.addDowntime(iv)
		case !m.selected || iv.Until <= c.since:
		case iv.Kind == history.Patched || iv.Kind == history.Needed:
			c.addNeed(m, iv)
		case iv.Kind == history.RebootDebt && iv.Until > c.until:
			m.debtSince, m.debtDue = iv.Since, iv.Value
		case iv.Kind == history.ListUnknown:
			m.unknown = m.unknown || iv.Until > c.until
			for d, after := c.period.dayEnds(iv.From, iv.Until); d < after; d++ {
				c.days[d].unknown++
			}
		case iv.Kind == history.UntimedReboot:
			m.short += iv.Count
		case iv.Kind == history.ShortReboot:
			m.short, m.measured, m.saved = m.short+iv.Count, m.measured+iv.Count, m.saved+iv.Value
		case iv.Kind == history.LivePatched:
			m.livePatches, m.avoided = m.livePatches+iv.Count, m.avoided+iv.Value
			if iv.Value > 0 {
				m.estimated += iv.Count
			}
		}
	})
}

// addDowntime also counts members that are not selected, because budget groups include them.
func (c *calculation) addDowntime(iv *history.Interval) {
	m, p := &c.members[iv.Member], &c.period
	from, until := p.known(iv.From), p.known(iv.Until)
	if from == until {
		return
	}
	count := func(s *seconds, length int64) {
		if iv.Kind == history.OutByAfloat {
			s.afloat += length
		} else {
			s.other += length
		}
	}
	count(&m.seconds, until-from)
	if m.down == nil {
		m.down = make([]span, 0, 5)
	}
	m.down = append(m.down, span{int32(from), int32(until), iv.Kind == history.OutByAfloat})
	for d := p.day(iv.From); m.selected && d <= p.day(iv.Until); d++ {
		count(&c.days[d].seconds, p.onDay(d, from, until))
	}
}

func (c *calculation) addNeed(m *member, iv *history.Interval) {
	bit, due := uint8(1)<<iv.Severity, iv.Since+c.deadlines[iv.Severity]
	m.needed |= bit
	if min(iv.Until, c.until) > due {
		m.late |= bit
	}
	first, after := c.period.dayEnds(iv.From, iv.Until)
	row := c.exposed[(iv.Member*history.Severities+int(iv.Severity))*c.words:]
	for d := first; d < after; d++ {
		row[d/64] |= 1 << (d % 64)
	}
	switch {
	case iv.Until > c.until:
		if m.exposed&bit == 0 || iv.Since < int64(m.openSince[iv.Severity]) {
			m.openSince[iv.Severity] = uint32(iv.Since)
		}
		m.exposed |= bit
		if c.until > due {
			m.overdue |= bit
			if m.mostOverdue == nil || c.compareDue(iv, m.mostOverdue) < 0 {
				m.mostOverdue = new(*iv)
			}
		}
	case iv.Kind == history.Patched:
		waited, d := int32(iv.Until-iv.Since), &c.days[c.period.day(iv.Until-1)]
		if m.waits == nil {
			m.waits = make([]wait, 0, 16) // a month of weekly patches
		}
		m.waits, d.waits = append(m.waits, wait{waited, iv.Severity}), append(d.waits, waited)
	}
}

// exposedByDay counts each selected member under the severity of its most severe fix.
func (c *calculation) exposedByDay() [][history.Severities]int {
	counts := make([][history.Severities]int, len(c.days))
	for _, slot := range c.selected {
		for word := range c.words {
			var counted uint64
			for severity := range history.Severities {
				days := c.exposed[(slot*history.Severities+severity)*c.words+word] &^ counted
				for counted |= days; days != 0; days &= days - 1 {
					counts[word*64+bits.TrailingZeros64(days)][severity]++
				}
			}
		}
	}
	return counts
}
