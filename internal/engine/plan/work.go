package plan

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
)

// Work is one host of a forecast and what its action takes.
type Work struct {
	Labels fleet.Labels
	// Takes is how long the host is out: drain, reboot and verify; or the few
	// seconds of a live patch. Take the 90 % point of its class, not the mean.
	Takes time.Duration
	// Order is its place, as in Host; 0 lets the forecast draw one.
	Order uint64
	// Out: the host is down already, and stays so.
	Out bool
	// Done: it has nothing to do, and only counts in the budgets. So does a host
	// that the policy does not select.
	Done bool
	// Unfit: it is Done only because it cannot take the target.
	Unfit bool
	// Observer: the host is in observe mode. See CountsObservers.
	Observer bool
	// Untested is nil unless the host gets package updates.
	Untested *Untested
	// Busy is nil if no earlier order affects the forecast.
	Busy *Busy
	Condition
}

// Untested are the updates that need a canary. Hosts that get the same ones share the value.
type Untested struct {
	Platform packages.Platform
	// Releases need a canary on any host of the platform, and InGroup one among the hosts of Peers.
	Releases, InGroup []string
	Peers             peers.Group
}

// Busy is how earlier orders affect a host in a forecast.
type Busy struct {
	// Back is when its current action ends, or since when it warms up, and Free when it may start. Both may be zero.
	Back, Free time.Time
	// Disrupted are its starts in other rollouts, and Started those in this one.
	Disrupted, Started []time.Time
}

// GroupWork adds up the work in one group of a budget, to say how long it takes
// at least.
type GroupWork struct {
	Hosts    int  // those with nothing to do included
	Selected bool // the policy selects some of them
	Todo     int  // those that have work
	total    time.Duration
	Longest  time.Duration
	Least    time.Duration
	load     float64
}

func (s *GroupWork) add(h Work, l float64) {
	s.Hosts++
	s.load += l
	if h.Done {
		return
	}
	if s.Todo == 0 || h.Takes < s.Least {
		s.Least = h.Takes
	}
	s.Todo++
	s.total += h.Takes
	s.Longest = max(s.Longest, h.Takes)
}

// Limit is how many hosts of the group may be out at once, 0 for no bound.
func (s *GroupWork) Limit(b *policy.Budget) int {
	if !b.Caps() {
		return 0
	}
	g := group{total: int32(s.Hosts), load: s.load}
	return g.limit(b)
}

// Slots is the least time of n works of total length on u slots that each stay
// taken for warm after a work, except the last.
func (s *GroupWork) Slots(u int, warm time.Duration) time.Duration {
	if u <= 0 || s.Todo == 0 {
		return 0
	}
	rounds := (s.Todo + u - 1) / u
	least := time.Duration(rounds)*s.Least + time.Duration(rounds-1)*warm
	area := (s.total+time.Duration(s.Todo)*warm)/time.Duration(u) - warm
	return max(least, area, s.Longest)
}

// Cap is the bound of the group's own budget.
func (s *GroupWork) Cap(b *policy.Budget) time.Duration {
	if s.Todo == 0 {
		return 0
	}
	least := s.Slots(s.Limit(b), b.Warm)
	if !b.Starts.Zero() {
		least = max(least, s.Sliding(b.Starts))
	}
	return least
}

// Sliding is the bound of at most so many starts in any span.
func (s *GroupWork) Sliding(r policy.Rate) time.Duration {
	return time.Duration((s.Todo+r.N-1)/r.N-1)*r.Per + s.Least
}

// Works is the work of many hosts by group.
type Works struct {
	Groups map[GroupKey]*GroupWork
	Of     [][]GroupKey // the groups of each host
	All    GroupWork    // of the hosts that the policy selects
}

// AddUp sorts the work of hosts by the groups of a policy's budgets.
func AddUp(pol *policy.Policy, hosts []Work) Works {
	out := Works{Groups: map[GroupKey]*GroupWork{}, Of: make([][]GroupKey, len(hosts))}
	index, protected := newBudgetIndex(pol.Budgets), newProtections(pol)
	for i, h := range hosts {
		own := pol.Select.Matches(h.Labels)
		if !own {
			h.Done = true
		} else if !h.Observer || CountsObservers(pol.Select, "") {
			out.All.add(h, 0)
		}
		class := protected.classOf(pol, h.Labels)
		index.each(h.Labels, func(b int32) {
			m, counts := MemberOf(&pol.Budgets[b], h.Labels, h.Observer)
			if !counts {
				return
			}
			k := GroupKey{b, m.Group}
			if out.Groups[k] == nil {
				out.Groups[k] = &GroupWork{}
			}
			bound, member := true, h
			if spec := &pol.Budgets[b]; spec.Shared() && (h.Harmless || protected.classes[class].ownerOf(spec, h.Labels) == nil) {
				bound, member.Done = false, true
			}
			out.Groups[k].add(member, m.Load)
			out.Groups[k].Selected = out.Groups[k].Selected || own && bound
			out.Of[i] = append(out.Of[i], k)
		})
	}
	return out
}

// InWindows is how long it takes until the windows have been open for the
// given time, plus the last host's own work.
func InWindows(pol *policy.Policy, from time.Time, open, last time.Duration) time.Duration {
	at, windows := from, pol.Windows
	if pol.HasWaveWindows() { // this is a lower bound, and each wave may have other windows
		windows = nil
	}
	const steps = 10_000
	for range steps {
		is, _, until := policy.Open(windows, pol.Freezes, at)
		switch {
		case is && (until.IsZero() || until.Sub(at) >= open):
			return at.Add(open + last).Sub(from)
		case is:
			open -= until.Sub(at)
		}
		if !until.After(at) {
			break
		}
		at = until
	}
	return at.Sub(from)
}
