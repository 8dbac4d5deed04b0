package inventory

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Session identifies one agent process by its connection. Zero means that it is unknown.
type Session uint64

const (
	// ProbeEvery is the least time between two calls of Machines.Probe.
	ProbeEvery = time.Second
	// sharedAfter is how often machines must take turns until their identity counts as shared.
	// Late messages from before a reboot cause at most six turns, and a restored snapshot one.
	sharedAfter = 8
	// fewProbes is how many probes the current machine may miss until another one succeeds it.
	// manyProbes applies once it has answered beside the other, and covers two heartbeats.
	fewProbes, manyProbes = 3, 60
	maxMachines           = 4
	maxFalseCrashes       = 32
)

type machine struct {
	session  Session
	report   wire.Report // its newest
	reported time.Time
	heard    time.Time
	// beside is set once the current machine was heard after this one appeared, so this is not its next boot.
	beside bool
}

// Machines tells a host that has rebooted or restarted its agent from an identity that several
// machines use. It exists from the first report of a second session until only one is left.
//
// Only the current machine's reports count. Another boot succeeds it once it no longer answers, so
// that a clone's first report, which describes the original's boot as crashed, is never acted on.
type Machines struct {
	all           []*machine
	current, last *machine // last was heard most recently
	turns         int      // how often a known machine was heard after another
	turned        time.Time
	changed       time.Time // the last turn or new machine
	probes        int       // still to be sent since changed
	missed        int       // probes that the current machine has not answered
	sharedSince   time.Time
}

// NewMachines starts with the machine whose report the inventory has.
func NewMachines(s Session, r wire.Report, reported time.Time) *Machines {
	first := &machine{session: s, report: r, reported: reported, heard: reported}
	return &Machines{all: []*machine{first}, current: first, last: first}
}

// ResumeShared continues a conflict from before the server's start. The machines get extra time to reconnect.
func ResumeShared(r wire.Report, since, now time.Time) *Machines {
	m := NewMachines(0, r, now)
	m.sharedSince, m.turns, m.turned = since, sharedAfter, now.Add(OfflineAfter)
	return m
}

// SharedSince returns when several machines were found, or the zero time.
func (m *Machines) SharedSince() time.Time { return m.sharedSince }

// Current returns the session whose reports count.
func (m *Machines) Current() Session { return m.current.session }

// Report notes a report, and reports whether it counts now. If not, Probe may return it later.
func (m *Machines) Report(s Session, r wire.Report, now time.Time) bool {
	sameBoot := r.Boot == m.current.report.Boot
	if m.current.session == 0 && sameBoot {
		m.current.session = s
	}
	from := m.find(s)
	succeeds := sameBoot || m.current.report.Going != ""
	if from == nil {
		from = m.add(s, now)
		if !succeeds { // otherwise a whole fleet that reconnects would be probed
			m.probes = fewProbes
		}
	}
	from.report, from.reported = r, now
	m.hear(from, now)
	if succeeds && m.sharedSince.IsZero() {
		m.current, m.missed = from, 0
	}
	return from == m.current
}

// Asked notes a request for orders.
func (m *Machines) Asked(s Session, now time.Time) {
	if from := m.find(s); from != nil {
		m.hear(from, now)
	}
}

// Beat notes a heartbeat, which names a boot and no session.
func (m *Machines) Beat(boot string, now time.Time) {
	if m.last.report.Boot == boot {
		m.hear(m.last, now)
		return
	}
	var from *machine
	for _, x := range m.all {
		if x.report.Boot == boot && (from == nil || !x.heard.Before(from.heard)) {
			from = x
		}
	}
	if from != nil {
		m.hear(from, now)
	}
}

func (m *Machines) find(s Session) *machine {
	if i := slices.IndexFunc(m.all, func(x *machine) bool { return x.session == s }); i >= 0 && s != 0 {
		return m.all[i]
	}
	return nil
}

// add makes room by forgetting the machine that was heard least recently.
func (m *Machines) add(s Session, now time.Time) *machine {
	if len(m.all) == maxMachines {
		others := slices.DeleteFunc(slices.Clone(m.all), func(x *machine) bool { return x == m.current })
		oldest := slices.MinFunc(others, func(a, b *machine) int { return a.heard.Compare(b.heard) })
		m.all = slices.DeleteFunc(m.all, func(x *machine) bool { return x == oldest })
	}
	m.last = &machine{session: s}
	m.all = append(m.all, m.last)
	m.changed = now
	return m.last
}

func (m *Machines) hear(from *machine, now time.Time) {
	from.heard = now
	if from == m.current {
		m.missed = 0
		for _, x := range m.all {
			x.beside = x.beside || x != from
		}
	}
	if from == m.last {
		return
	}
	m.last, m.turned, m.changed, m.probes = from, now, now, fewProbes
	m.turns++
	if m.turns >= sharedAfter && m.sharedSince.IsZero() {
		m.sharedSince = now
	}
}

// Probe is what the caller has to do about a host.
type Probe struct {
	// Nudge asks all of the host's machines to request their orders, which shows which of them run.
	Nudge bool
	// Successor is the report of a machine that has just become the current one, or nil.
	Successor *wire.Report
	// Rebooted is set if the successor never ran beside the machine before it. Its crashes are then real,
	// also those that a copy has reported too.
	Rebooted bool
	// Done is set when only the current machine is left.
	Done bool
}

// Probe advances the time. It counts calls rather than seconds, so a stalled server concludes nothing.
func (m *Machines) Probe(now time.Time) Probe {
	wasShared := !m.sharedSince.IsZero()
	if now.Sub(m.turned) > OfflineAfter {
		m.turns, m.sharedSince = 0, time.Time{}
	}
	if !m.sharedSince.IsZero() {
		return Probe{}
	}
	if m.last == m.current {
		nudge := m.probes > 0
		m.probes = max(0, m.probes-1)
		return Probe{Nudge: nudge, Done: now.Sub(m.changed) > OfflineAfter}
	}
	limit := fewProbes
	if m.turns > 2 { // one late message makes two
		limit = manyProbes
	}
	m.missed++
	if m.missed <= limit && !wasShared {
		return Probe{Nudge: true}
	}
	m.current, m.missed = m.last, 0
	r := m.current.report
	r.UptimeS += now.Sub(m.current.reported).Seconds()
	return Probe{Nudge: true, Successor: &r, Rebooted: !m.current.beside}
}

// FalseCrashes adds to known the IDs of the unexpected reboots that only the other machines of a
// shared identity report. A copy of a running machine sees the boot in its journal end that way.
func (m *Machines) FalseCrashes(known []string) []string {
	if m.sharedSince.IsZero() {
		return known
	}
	for _, x := range m.all {
		for _, c := range x.report.Crashes {
			own := slices.ContainsFunc(m.current.report.Crashes, func(o wire.Crash) bool { return o.ID == c.ID })
			if c.Kind == wire.CrashUnorderedBoot && x.beside && !own && !slices.Contains(known, c.ID) {
				known = append(slices.Clip(known), c.ID)
			}
		}
	}
	return known[max(0, len(known)-maxFalseCrashes):]
}

// Copies adds to known the boots that have run beside the current machine of a shared identity.
// Such a boot is never the original's next one, even if it is heard again only after the conflict.
func (m *Machines) Copies(known []string) []string {
	if m.sharedSince.IsZero() {
		return known
	}
	for _, x := range m.all {
		if x.beside && x.report.Boot != m.current.report.Boot && !slices.Contains(known, x.report.Boot) {
			known = append(slices.Clip(known), x.report.Boot)
		}
	}
	return known[max(0, len(known)-maxFalseCrashes):]
}

// SetShared notes whether several machines use a host's identity.
func (v *Inventory) SetShared(id fleet.HostID, shared bool) {
	if h := v.ByID[id]; h != nil && h.Shared != shared {
		h.Shared = shared
		v.news.Changed = append(v.news.Changed, h)
	}
}
