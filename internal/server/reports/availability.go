package reports

import (
	"math"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/history"
)

// seconds divides observed time.
type seconds struct {
	observed, afloat, other int64
	lastAfloat              int64 // end of a service's last outage by afloat, in the coordinates of period.known
}

func (s *seconds) add(o seconds) {
	s.observed, s.afloat, s.other = s.observed+o.observed, s.afloat+o.afloat, s.other+o.other
}

// downShare orders by availability.
func (s seconds) downShare() float64 { return float64(s.afloat+s.other) / float64(max(1, s.observed)) }

func (s seconds) availability() api.Availability {
	return api.Availability{ObservedSeconds: s.observed, AfloatSeconds: s.afloat, OtherSeconds: s.other,
		Overall: uptime(s.afloat+s.other, s.observed), AfloatOnly: uptime(s.afloat, s.observed)}
}

func uptime(down, observed int64) *api.Uptime {
	if observed == 0 {
		return nil
	}
	down = min(down, observed)
	u := &api.Uptime{Ratio: float64(observed-down) / float64(observed)}
	if down > 0 {
		const rounding = 1e-9 // so that exactly 99.9% is 3, not 2.99
		u.Nines = new(math.Floor(100*math.Log10(float64(observed)/float64(down))+rounding) / 100)
	}
	return u
}

// span is downtime in the coordinates of period.known.
type span struct {
	from, until int32
	afloat      bool
}

// inRotation sums the members' own times.
func (c *calculation) inRotation(members []int) (sum seconds) {
	for _, slot := range members {
		sum.add(c.members[slot].seconds)
	}
	return sum
}

// service returns the time in which a group had members, and in which too few of them were in rotation.
func (c *calculation) service(members []int, quorum bool) seconds {
	const sample = 8
	if len(members) > sample && !quorum {
		// If a few members always had one in rotation, so had the group. That avoids sorting a large group.
		first, last := int64(math.MaxInt64), int64(0)
		for _, slot := range members {
			first, last = min(first, c.members[slot].from), max(last, c.members[slot].until)
		}
		var few []int
		for i := range sample {
			few = append(few, members[i*len(members)/sample])
		}
		if s := c.sweep(few, false); s == (seconds{observed: last - first}) {
			return s
		}
	}
	return c.sweep(members, quorum)
}

// sweep walks through the changes of a group in order. An outage is afloat's if the group would
// have been up without the downtime that afloat caused.
func (c *calculation) sweep(members []int, quorum bool) (s seconds) {
	const present, afloat, other = 0, 1, 2
	var changes []int64 // time<<3 | counter<<1 | 1 for an end
	during := func(from, until, counter int64) {
		changes = append(changes, from<<3|counter<<1, until<<3|counter<<1|1)
	}
	for _, slot := range members {
		m := &c.members[slot]
		during(m.from, m.until, present)
		for _, d := range m.down {
			if d.afloat {
				during(int64(d.from), int64(d.until), afloat)
			} else {
				during(int64(d.from), int64(d.until), other)
			}
		}
	}
	slices.Sort(changes)
	var hosts [3]int64
	var last int64
	for _, change := range changes {
		length, needed := change>>3-last, int64(1)
		if quorum {
			needed = hosts[present]/2 + 1
		}
		if hosts[present] > 0 {
			s.observed += length
			if up := hosts[present] - hosts[other]; up < needed {
				s.other += length
			} else if up-hosts[afloat] < needed && length > 0 {
				s.afloat, s.lastAfloat = s.afloat+length, change>>3
			}
		}
		last = change >> 3
		hosts[change>>1&3] += 1 - 2*(change&1)
	}
	return s
}

// dropFormerHosts deselects the members of hosts that were revoked or replaced.
func (c *calculation) dropFormerHosts() {
	current := make([]bool, len(c.members)) // by member.host
	for _, p := range c.profiles {
		for _, slot := range p.members {
			if c.snapshot.Members[slot].Until == history.Open {
				current[c.members[slot].host] = true
			}
		}
	}
	c.selected = slices.DeleteFunc(c.selected, func(slot int) bool {
		c.members[slot].selected = current[c.members[slot].host]
		return !c.members[slot].selected
	})
}
