package plan

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/heap"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// State is what a host is to one rollout.
type State uint8

const (
	Absent          State = iota // gone, or neither selected nor in a budget
	Unfit                        // selected, but cannot be admitted as it is; does not count towards shares
	LivenessUnknown              // would be Fit, but may be offline or waits for the error budget: it keeps its place in its wave and is not admitted
	Fit                          // may be admitted when its wave and the budgets allow
	Taken                        // was admitted
	AlreadyDone                  // selected, and had what the rollout brings before
	Other                        // not selected: it counts in the groups of its budgets, and nowhere else
)

// Selected says that the rollout's policy selects the host.
func (s State) Selected() bool { return s != Absent && s != Other }

// Host is one host as a rollout sees it.
type Host struct {
	Labels fleet.Labels
	// Order is its place among equals: lower ones go first. A hash makes a canary a sample.
	Order uint64
	// Takes is how long it is out when it starts, 0 for unknown: the 90 % point
	// of its class.
	Takes time.Duration
	State State
	// Out: not in service now, for whatever reason.
	Out bool
	// Observer: the host is in observe mode. See CountsObservers.
	Observer bool
	// Overtaken is set if the rollout has changed the host, and another one has taken it since.
	// It still fills its place in a wave.
	Overtaken bool
	Condition
}

// rest is the wave of the hosts that no wave selector takes.
const rest = -1

// none is no gate.
const none = -1

type host struct {
	order     uint64
	next      int64 // unix nanoseconds before which it may not start again
	back      int64 // since when it is back in service, cold; 0 for a host that is not cold
	groups    uint32
	at        int32  // gate or queue that has it: see Planner.queue
	rank      uint32 // in its queue
	takes     int32  // seconds
	class     int32  // see protections
	n         uint32 // groups, from groups on in Planner.members
	wave      int16  // index of a selector wave, or rest
	state     State
	out       bool
	later     bool // an order budget puts it behind others of its group
	active    bool // see Member.Active
	observer  bool
	overtaken bool
	protected bool // a shared budget or freeze applies to it
	Condition
}

// Planner plans one rollout.
type Planner struct {
	policy    *policy.Policy
	index     budgetIndex
	hosts     []host
	members   []int32 // groups of all hosts, end to end
	loads     loads
	readings  map[int32]*LoadReading // by budget; its groups share the pointer
	groups    []group
	byKey     []map[string]int32 // groups by budget and label value
	domains   []int              // by budget: its groups that have a host out
	touched   []int32            // groups whose level must be looked at
	inRank    bool               // the rest is in order of rank: see arrange
	ready     []queue            // by wave selector; the last one is the rest
	parked    []queue            // by gate
	flags     []gateFlags        // by gate
	open      []int32            // gates that may have room
	timers    heap.Heap[timer]   // gates that get room with time
	fit       []int              // by wave as ready: hosts that are LivenessUnknown, Fit or Taken
	taken     []int
	had       []int
	matched   []int
	overtaken int // hosts of waves without a selector that are neither in fit nor in taken: see Host
	out       int
	down      int // hosts that are out and have not been admitted
	chosen    int
	counted   int   // chosen hosts that count in the bounds of the rollout as a whole
	allWork   int64 // seconds
	starts    window
	fleetRate *FleetRateLimit // of the fleet, nil for none
	others    Others
	// loadDeadline is zero if hosts wait for the load without a limit.
	loadDeadline time.Time
	// prefetched is never read. It keeps the compiler from removing the reads of prefetch.
	prefetched int32
	// calendar is that of windows and freezes.
	calendar Calendar
	now      time.Time
	repairs  bool // see Repairs
	// roleless counts the waiting hosts whose role is unknown. It counts by wave, because such a host
	// in a later wave must not stall the active one.
	roleless map[groupWave]int32
	sharing
	absences
	// harmed are the fit hosts that have a Harm.
	harmed map[int32]bool
}

// groupWave identifies the hosts of a group that have the same host.wave.
type groupWave struct {
	group int32
	wave  int16
}

// GroupKey names a group of hosts that a budget bounds: those with the same value
// of its label.
type GroupKey struct {
	Budget int32 // its place in the policy
	Value  string
}

// New plans for a policy, with no hosts yet.
func New(p *policy.Policy) *Planner {
	n := len(p.Waves) + 1
	return &Planner{policy: p, absences: newAbsences(p), index: newBudgetIndex(p.Budgets), byKey: make([]map[string]int32, len(p.Budgets)), loads: newLoads(p.Budgets),
		domains: make([]int, len(p.Budgets)), ready: make([]queue, n), readings: newReadings(p.Budgets), roleless: map[groupWave]int32{},
		sharing: sharing{protected: make([]int, n), lastFree: make([]int, n), protections: newProtections(p)},
		fit:     make([]int, n), taken: make([]int, n), had: make([]int, n), matched: make([]int, n)}
}

// Grow makes room for n hosts.
func (p *Planner) Grow(n int) {
	p.hosts = slices.Grow(p.hosts, n)
	const usualGroups = 8 // most shared budgets select few hosts
	p.members = slices.Grow(p.members, n*min(usualGroups, len(p.policy.Budgets)))
	p.loads.grow(n)
}

// slot is the place of a wave in ready, fit and taken.
func (p *Planner) slot(wave int16) int {
	if wave == rest {
		return len(p.ready) - 1
	}
	return int(wave)
}

// Set tells what host i is now.
func (p *Planner) Set(i int32, h Host) {
	for int(i) >= len(p.hosts) {
		p.hosts = append(p.hosts, host{at: none})
	}
	if p.hosts[i].state.Selected() {
		p.work(&p.hosts[i], -1)
	}
	p.count(i, -1)
	next, back := p.hosts[i].next, p.hosts[i].back
	p.cool(&p.hosts[i], 0)
	p.hosts[i] = host{at: none, next: next}
	if h.State == Absent {
		return
	}
	x := &p.hosts[i]
	x.order, x.takes, x.state, x.out, x.observer, x.wave = h.Order, takes(h.Takes), h.State, h.Out, h.Observer, p.selectorWave(h.Labels)
	x.overtaken, x.Condition, x.class = h.Overtaken, h.Condition, p.classOf(p.policy, h.Labels)
	x.protected = len(p.classes[x.class].frozenBy) > 0
	p.join(i, h.Labels)
	if h.State == Other && x.n == 0 {
		x.state = Absent
		return
	}
	if h.State.Selected() {
		p.work(x, 1)
	}
	p.count(i, 1)
	p.cool(x, back)
	p.enqueue(i)
}

// Update tells that host i, of unchanged labels, changed its state.
func (p *Planner) Update(i int32, state State, out bool) {
	x := &p.hosts[i]
	if x.state == state && x.out == out {
		return
	}
	was, count := x.state.Selected(), p.count
	if was && state.Selected() { // its groups keep their size, load and work
		count = p.countState
	}
	count(i, -1)
	x.state, x.out = state, out
	count(i, 1)
	p.cool(x, x.back)
	switch is := state.Selected(); {
	case is && !was:
		p.work(x, 1)
	case was && !is:
		p.work(x, -1)
	}
	p.enqueue(i) // also one that was waiting: a host that is out passes other gates
}

func (p *Planner) enqueue(i int32) {
	if x := &p.hosts[i]; x.state == Fit {
		x.at, x.rank = none, p.rank(x)
		p.ready[p.slot(x.wave)].push(entry{x.order, i, x.rank})
	}
}

// work adds the time that a selected host needs to its groups, or takes it away (d is
// 1 or -1).
func (p *Planner) work(x *host, d int) {
	p.allWork += int64(x.takes) * int64(d)
	for _, g := range p.groupsOf(x) {
		p.groups[g].own += int32(d)
		p.groups[g].work += int64(x.takes) * int64(d)
	}
}

// count adds host i to every sum that it is part of, or takes it away (d is 1 or -1),
// and opens the gates that have room by that.
func (p *Planner) count(i int32, d int) {
	if x := &p.hosts[i]; x.state != Absent {
		for _, g := range p.groupsOf(x) {
			gr := &p.groups[g]
			p.touch(g) // a host that is not selected bounds the others too: its group's limit may be a share
			gr.total += int32(d)
			gr.load += p.loads.of(gr.budget, i) * float64(d)
		}
	}
	p.countState(i, d)
}

// countState is the part of count that changes when a host is admitted or returns.
func (p *Planner) countState(i int32, d int) {
	x := &p.hosts[i]
	if x.state.Selected() {
		p.countOwn(x, d)
	}
	if x.state != Absent {
		for _, g := range p.groupsOf(x) {
			p.countIn(g, i, d)
		}
		p.countPeer(x, d)
		p.countHarmed(i, d)
	}
}

// countOwn counts a selected host in the rollout as a whole and in its wave.
func (p *Planner) countOwn(x *host, d int) {
	p.chosen += d
	slot := p.slot(x.wave)
	p.matched[slot] += d
	if x.protected && x.state == Fit {
		p.protected[slot] += d
	}
	switch x.state {
	case Taken:
		p.taken[slot] += d
		p.fit[slot] += d
	case LivenessUnknown, Fit:
		p.fit[slot] += d
		if x.out {
			p.down += d
		}
	case AlreadyDone:
		p.had[slot] += d
	}
	if x.overtaken && x.wave == rest && (x.state == AlreadyDone || x.state == Unfit) {
		p.overtaken += d
	}
	if !p.countsOwn(x) {
		return
	}
	p.counted += d
	if x.mayVote() {
		p.voters += d
	}
	if x.out {
		p.out += d
	}
	if x.absent() {
		p.absent += d
	}
}

// countsOwn says that a selected host counts in the bounds of the rollout as a whole.
func (p *Planner) countsOwn(x *host) bool {
	return !x.observer || CountsObservers(p.policy.Select, "")
}

func (p *Planner) groupsOf(x *host) []int32 { return p.members[x.groups : x.groups+x.n] }

func (p *Planner) countIn(g, i int32, d int) {
	gr, x := &p.groups[g], &p.hosts[i]
	failing := !x.out && x.Failing && p.policy.Budgets[gr.budget].Unavailable.Quorum
	down := x.out || failing
	if down {
		p.outIn(g, d)
	}
	if x.absent() {
		gr.absent += int32(d)
	}
	if x.mayVote() {
		gr.voters += int32(d)
	}
	if failing {
		gr.failing += int32(d)
	}
	if down && x.Returning {
		gr.returning += int32(d)
		p.returning += d
	}
	waits := x.state == Fit || x.state == LivenessUnknown
	switch {
	case waits && !x.later:
		gr.first += int32(d)
	case waits && !x.active:
		p.roleless[groupWave{g, x.wave}] += int32(d)
	}
	if gr.total != 0 {
		p.wake(g)
	}
}

// outIn changes how many hosts of a group are out.
func (p *Planner) outIn(g int32, d int) {
	gr := &p.groups[g]
	was := gr.anyOut()
	gr.out += int32(d)
	if is := gr.anyOut(); is != was {
		p.domainChanged(gr.budget, is)
	}
}

// join finds the host's groups, and what their budgets read from its labels.
func (p *Planner) join(i int32, l fleet.Labels) {
	x := &p.hosts[i]
	x.groups = uint32(len(p.members))
	p.index.each(l, func(b int32) {
		budget := &p.policy.Budgets[b]
		m, counts := MemberOf(budget, l, x.observer)
		if !counts {
			return
		}
		if budget.Load != "" {
			p.loads.set(b, i, m.Load)
		}
		protects := budget.Shared() && p.classes[x.class].ownerOf(budget, l) != nil
		if protects || !budget.Shared() {
			x.later, x.active = x.later || m.Later, x.active || m.Active
		}
		x.protected = x.protected || protects
		p.members = append(p.members, p.group(GroupKey{b, m.Group}))
		x.n++
	})
}

func (p *Planner) selectorWave(l fleet.Labels) int16 {
	for i, w := range p.policy.Waves {
		if w.Select != nil && w.Select.Matches(l) {
			return int16(i)
		}
	}
	return rest
}

// Selected is how many hosts the policy selects, fit or not.
func (p *Planner) Selected() int { return p.chosen }

// Fit is how many hosts are fit or taken, or would be if they were heard.
func (p *Planner) Fit() int { return sum(p.fit) }

// Waiting is how many of those are not taken.
func (p *Planner) Waiting() int { return sum(p.fit) - sum(p.taken) }

func sum(counts []int) (n int) {
	for _, c := range counts {
		n += c
	}
	return n
}

// Matching is how many selected hosts a selector wave could ever take, fit or not.
func (p *Planner) Matching(w int) int { return p.matched[w] }

// Goal is how many hosts wave w has when it is full, as things stand.
func (p *Planner) Goal(w int) int {
	if p.policy.Waves[w].Select != nil {
		return p.fit[w]
	}
	before := 0
	if w > 0 {
		before = p.reach(w - 1)
	}
	return max(0, p.reach(w)-before)
}

// reach is how many hosts the waves without a selector have taken together when wave w
// is over.
func (p *Planner) reach(w int) int {
	n, all := 0, p.fit[p.slot(rest)]+p.overtaken
	for i := 0; i <= w; i++ {
		wave := p.policy.Waves[i]
		switch {
		case wave.Select != nil:
		case wave.Size.Share > 0:
			n = max(n, wave.Size.Up(all))
		default:
			n = min(all, n+wave.Size.N)
		}
	}
	return n
}

// ownRoom is Room without the effects of shared limits.
func (p *Planner) ownRoom(w int) int {
	slot := p.waveSlot(w)
	waiting := p.fit[slot] - p.taken[slot]
	if p.policy.Waves[w].Select != nil {
		return waiting
	}
	return max(0, min(p.reach(w)-p.taken[slot]-p.overtaken, waiting))
}

// AlreadyDone is how many selected hosts had what the rollout brings before it began.
func (p *Planner) AlreadyDone() int { return sum(p.had) }

// Idle says that wave w has no host left to take, and how many of those it could
// take had the target already. A wave is not idle while an unfit host may still get
// fit, nor before any host is known.
func (p *Planner) Idle(w int) (had int, idle bool) {
	slot := p.waveSlot(w)
	known := p.had[slot] + p.fit[slot]
	return p.had[slot], p.Room(w) == 0 && known == p.matched[slot] && p.chosen > 0
}

// HasUnfit reports whether a host that wave w could take is unfit.
func (p *Planner) HasUnfit(w int) bool {
	slot := p.waveSlot(w)
	return p.had[slot]+p.fit[slot] < p.matched[slot]
}

func (p *Planner) waveSlot(w int) int {
	if p.policy.Waves[w].Select != nil {
		return w
	}
	return p.slot(rest)
}

// WaveOf is the wave that host i is in or will be taken by, as things stand,
// or -1 when no wave takes it. It looks at every host.
func (p *Planner) WaveOf(i int32) int {
	x := &p.hosts[i]
	if x.wave != rest {
		return int(x.wave)
	}
	at := p.taken[p.slot(rest)] + p.overtaken
	for j := range p.hosts {
		if y := &p.hosts[j]; y.wave == rest && (y.state == Fit || y.state == LivenessUnknown) && (y.order < x.order || y.order == x.order && int32(j) < i) {
			at++
		}
	}
	for w := range p.policy.Waves {
		if p.policy.Waves[w].Select == nil && at < p.reach(w) {
			return w
		}
	}
	return -1
}

// State is what host i is now.
func (p *Planner) State(i int32) State {
	if int(i) >= len(p.hosts) {
		return Absent
	}
	return p.hosts[i].state
}

// Overtaken returns Host.Overtaken of host i.
func (p *Planner) Overtaken(i int32) bool { return p.hosts[i].overtaken }

// Order is the place of host i in the queue, as it was told.
func (p *Planner) Order(i int32) uint64 { return p.hosts[i].order }

// Observer says whether host i is in observe mode.
func (p *Planner) Observer(i int32) bool { return int(i) < len(p.hosts) && p.hosts[i].observer }

// Out says whether host i counts as out of service.
func (p *Planner) Out(i int32) bool { return int(i) < len(p.hosts) && p.hosts[i].out }
