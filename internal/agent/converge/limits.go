package converge

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Rate is how often something may begin: at most Count times Within a time.
type Rate struct {
	Count  int
	Within time.Duration
}

// Limits are the times and rates that the host is configured with. They hold
// whatever the server says. Only Warm may be zero.
type Limits struct {
	Stall  time.Duration // how long a transition may take before it is reversed
	Proven time.Duration // how long an applied live patch must be up
	Warm   time.Duration // how long after a disruption, back in rotation, until at full strength
	// Alone is how long a live patch that is not proven stays while the server is not heard; 0 for
	// as long as it takes. Nobody could take it off meanwhile.
	Alone time.Duration
	// Loads bounds loads of live patches, Actions bounds ordered actions such as
	// reboots. Neither keeps a host from going back to what it ran before.
	Loads, Actions Rate
	// Retired bounds the memory of modules whose live patches are off, in bytes. It holds
	// up no more than Loads does.
	Retired int64
}

// MinAlone lets a server be started anew.
const MinAlone = 3 * time.Minute

// DefaultLimits are those of design and documentation.
func DefaultLimits() Limits {
	return Limits{Stall: 60 * time.Second, Proven: 10 * time.Minute, Loads: Rate{12, time.Hour}, Actions: Rate{6, time.Hour}, Retired: 64 << 20}
}

// Check refuses rates that a journal cannot count, and memory that would never do.
func (l Limits) Check() error {
	if l.Retired <= 0 {
		return fmt.Errorf("invalid memory limit of %d bytes for the modules of earlier live patches: expected more than 0", l.Retired)
	}
	if l.Alone != 0 && l.Alone < MinAlone {
		return fmt.Errorf("invalid offline limit %s: expected at least %s, because the agent polls the server only once a minute", humanize.Duration(l.Alone), humanize.Duration(MinAlone))
	}
	for _, r := range []Rate{l.Loads, l.Actions} {
		if r.Count < 0 || r.Count > maxStartTimes {
			return fmt.Errorf("invalid rate limit %d: expected 0 to %d", r.Count, maxStartTimes)
		}
	}
	return nil
}

// OrDefaults fills in what is not set.
func (l Limits) OrDefaults() Limits {
	usual := DefaultLimits()
	l.Stall = cmp.Or(l.Stall, usual.Stall)
	l.Proven = cmp.Or(l.Proven, usual.Proven)
	if l.Loads == (Rate{}) {
		l.Loads = usual.Loads
	}
	if l.Actions == (Rate{}) {
		l.Actions = usual.Actions
	}
	l.Retired = cmp.Or(l.Retired, usual.Retired)
	return l
}

// longestPermit is the most that a permit counts for, whatever it says: a halt
// takes at most this long to reach a host whose server was stolen.
const longestPermit = 5 * time.Minute

// StartTimes is when loads and ordered actions began on this host. They are counted on
// a clock that adds up the host's boots and stands still while it is down: others may
// set the wall clock, and must not lift a limit by that.
type StartTimes struct {
	Before time.Duration   `json:"before_ns,omitempty"` // what the boots before this one add up to
	Latest time.Duration   `json:"latest_ns,omitempty"` // CLOCK_BOOTTIME of this boot's latest record
	Loads  []time.Duration `json:"loads,omitempty"`
	Acts   []time.Duration `json:"acts,omitempty"`
	// Back is the order whose load went back beyond the limit, if the last load did.
	Back Order `json:"back,omitzero"`
}

// maxStartTimes is how many times of each kind are remembered: no limit above it holds.
const maxStartTimes = 64

func (s StartTimes) at(r *Record) StartTimes {
	if r.Kind == RecordBoot {
		s.Before, s.Latest = s.Before+s.Latest, 0
	}
	s.Latest = max(s.Latest, r.Uptime)
	switch r.Kind {
	case RecordIntent:
		s.Loads, s.Back = stamp(s.Loads, s.Before+r.Uptime), Order{}
		if r.Beyond {
			s.Back = r.Order
		}
	case RecordBegun, RecordUpdateBegun, RecordVendorBegun:
		s.Acts = stamp(s.Acts, s.Before+r.Uptime)
	}
	return s
}

func stamp(times []time.Duration, at time.Duration) []time.Duration {
	return tail(append(slices.Clone(times), at), maxStartTimes)
}

// until is the CLOCK_BOOTTIME from which the rate lets one more begin, 0 for now.
func (t *turn) until(times []time.Duration, r Rate) time.Duration {
	if len(times) < r.Count {
		return 0
	}
	next := t.j.StartTimes.Before + t.now
	if r.Count > 0 {
		next = times[len(times)-r.Count]
	}
	if next += r.Within - t.j.StartTimes.Before; next > t.now {
		return next
	}
	return 0
}

// tooManyLoads makes a load wait if this host had too many lately, or if the modules
// of earlier ones take up too much memory until the next boot. Four kinds never
// wait: the owner's own decision, the second half of an exchange, what was proven
// before this boot, and the way back from the last load.
func (t *turn) tooManyLoads() bool {
	next := t.until(t.j.StartTimes.Loads, t.o.Limits.Loads)
	switch {
	case next == 0 && !t.full(), t.order.Local != 0, t.madeWay(), t.level.keeps, t.again(), t.wayBack():
		return false
	case next != 0:
		return t.hold(next, t.o.Limits.Loads, "live patch load")
	}
	earlier := fmt.Sprintf("%d earlier live %s", len(t.j.Retired), humanize.Plural(len(t.j.Retired), "patch", "patches"))
	return t.wait(wire.PhaseWaiting, time.Minute, "the host needs a reboot before the next live patch: "+
		"the modules of %s are still loaded and use %d MB (limit: %d MB or %d modules)",
		earlier, t.o.Retired>>20, t.o.Limits.Retired>>20, maxRetired)
}

// full says that no more modules may stay loaded beside those that do.
func (t *turn) full() bool {
	return t.o.Retired >= t.o.Limits.Retired || len(t.j.Retired) >= maxRetired
}

// again says that the target is what was proven before this boot, in which
// nothing was loaded yet.
func (t *turn) again() bool {
	k, n := t.j.Kept, len(t.j.Loads)
	return k != nil && k.Digest == t.target && k.Proven && (n == 0 || t.j.Loads[n-1].Boot != t.o.Boot)
}

// wayBack says that the target ran here before, and that the last load was not
// itself let through for that: so two live patches cannot take turns for ever.
func (t *turn) wayBack() bool {
	return t.ranBefore() && (t.j.StartTimes.Back == Order{} || t.j.StartTimes.Back == t.order)
}

// beyond says that a load is let through only because it is the way back.
func (t *turn) beyond() bool {
	return (t.full() || t.until(t.j.StartTimes.Loads, t.o.Limits.Loads) != 0) && t.order.Local == 0 && !t.again()
}

// tooManyActions makes an ordered action wait if this host had too many lately, unless
// it boots the kernel that the last one booted away from.
func (t *turn) tooManyActions() bool {
	next := t.until(t.j.StartTimes.Acts, t.o.Limits.Actions)
	if next == 0 || t.o.Runner || t.bootsBack() || t.j.Desired.Packages.Undo || t.undoesVendor() { // each undo needs an install, which is limited
		return false
	}
	return t.hold(next, t.o.Limits.Actions, "action")
}

func (t *turn) bootsBack() bool {
	last := t.j.OrderedAction
	return last != nil && last.From != nil && !last.Beyond && t.j.Desired.Action.Boots() && last.From.Named(t.j.Desired.Object())
}

// hold names a time of the host's own clock, so that the reason stays the same while it holds.
func (t *turn) hold(next time.Duration, r Rate, what string) bool {
	return t.wait(wire.PhaseWaiting, next-t.now, "the host reached its rate limit (%s per %s); the next one can start at %s of uptime",
		humanize.Count(r.Count, what), humanize.Duration(r.Within), humanize.Duration(next.Truncate(time.Second)+time.Second))
}
