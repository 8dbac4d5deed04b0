package history

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Recorder turns observations into intervals. It is not safe for concurrent use, but its snapshots are.
type Recorder struct {
	start, now int64
	closed     int64     // a snapshot may have shown the time up to it as closed
	revision   int64     // counts checkpoints
	members    []*Member // by slot; nil for a free one
	free       []int
	snapshots  uint32               // counts them: see edit
	slots      map[fleet.HostID]int // of the current members
	days       []DayRef             // the last one is today
	notes      map[string]int       // of today
	gaps       []Gap
	budgets    []UsedBudget
	cves       []cve.ID     // that rollouts have targeted
	scratch    fleet.Labels // for profileOf
	changes    memo[[2]Needs, *change]
	divisions  memo[division, [2]*part]
	sets       memo[division, map[Fix]bool]
}

// NewRecorder returns an empty history that begins at a time.
func NewRecorder(at time.Time) *Recorder {
	r := &Recorder{start: at.Unix(), now: at.Unix(), slots: map[fleet.HostID]int{}, scratch: fleet.Labels{}}
	r.beginDay(0)
	return r
}

func (r *Recorder) beginDay(seq int) {
	number := r.now / DaySeconds
	r.days = append(r.days, DayRef{Number: number, Seq: seq, Earliest: Open, Day: &Day{Version: Version, Number: number}})
	r.notes = map[string]int{}
}

func (r *Recorder) today() *DayRef { return &r.days[len(r.days)-1] }

// Now returns the end of the recorded time.
func (r *Recorder) Now() time.Time { return time.Unix(r.now, 0) }

// Revision orders the checkpoints of one history.
func (r *Recorder) Revision() int64 { return r.revision }

// Advance records that time has passed. The recorder's time never runs backwards.
func (r *Recorder) Advance(at time.Time) {
	if r.now = max(r.now, at.Unix()); r.now/DaySeconds == r.today().Number {
		return
	}
	for slot, m := range r.members {
		if m == nil || m.Today == 0 && m.Relabelled == 0 {
			continue
		}
		for _, iv := range m.Overflow {
			r.write(iv)
		}
		m = r.edit(slot)
		m.Today, m.Overflow, m.Relabelled = 0, nil, 0
	}
	r.today().Day.Packed = slices.Clone(r.today().Day.Packed) // frees the spare capacity
	r.beginDay(r.today().Seq + 1)
	if len(r.days) > KeptDays+1 {
		r.dropOldestDay()
	}
}

func (r *Recorder) dropOldestDay() {
	r.days = slices.Delete(r.days, 0, 1)
	r.start = max(r.start, r.days[0].Number*DaySeconds)
	r.gaps = slices.DeleteFunc(r.gaps, func(g Gap) bool { return g.Until <= r.start })
	r.budgets = slices.DeleteFunc(r.budgets, func(b UsedBudget) bool { return b.Last < r.start })
	for slot, m := range r.members {
		if m != nil && m.Until < r.start { // no remaining day refers to it
			r.members[slot], r.free = nil, append(r.free, slot)
		}
	}
}

// Gap records that nothing was observed between two times.
func (r *Recorder) Gap(from, until time.Time) {
	g := Gap{max(from.Unix(), r.start), until.Unix()}
	if n := len(r.gaps); n > 0 && g.From <= r.gaps[n-1].Until {
		r.gaps[n-1].Until = max(r.gaps[n-1].Until, g.Until)
	} else if g.From < g.Until {
		r.gaps = append(r.gaps, g)
	}
	r.Advance(until)
}

// edit returns a member that may be changed. It first replaces one that a snapshot may share by a copy.
func (r *Recorder) edit(slot int) *Member {
	if m := r.members[slot]; m.made != r.snapshots {
		r.members[slot] = new(*m)
		r.members[slot].made = r.snapshots
	}
	return r.members[slot]
}

// add records an interval that has ended. m comes from edit. One that began on an earlier day is
// never merged, because that would change that day.
func (r *Recorder) add(m *Member, iv Interval) {
	midnight := r.today().Number * DaySeconds
	overnight := iv.From <= midnight && midnight < iv.Until
	if m.Today < maxPerDay || overnight {
		m.Today++
		r.write(iv)
		return
	}
	m.Overflow, iv.Names = slices.Clone(m.Overflow), ""
	if i := slices.IndexFunc(m.Overflow, func(o Interval) bool { return o.Kind == iv.Kind && o.Severity == iv.Severity }); i >= 0 {
		m.Overflow[i] = m.Overflow[i].merge(iv)
	} else {
		m.Overflow = append(m.Overflow, iv)
	}
}

func (r *Recorder) write(iv Interval) {
	today, note := r.today(), namesMark+iv.Names
	if iv.Names == "" {
		note = humanize.Truncate(iv.Note, maxNote)
	}
	today.Day.Packed, today.Earliest = today.Day.pack(today.Day.Packed, iv, r.note(note)), min(today.Earliest, iv.From)
}

// note returns the index of a text in today's notes.
func (r *Recorder) note(text string) int {
	i, known := r.notes[text]
	if day := r.today().Day; !known {
		i = len(day.Notes)
		r.notes[text], day.Notes = i, append(day.Notes, text)
	}
	return i
}

// Join makes a host a member, or gives it other labels from now on. labels includes its name.
// It returns false if the host has reached its limit for the day.
func (r *Recorder) Join(id fleet.HostID, labels fleet.Labels) bool {
	next := &Member{Changed: r.now, Counted: r.now - 1}
	name, profile := labels["name"], profileOf(labels, r.scratch)
	if slot, known := r.slots[id]; known {
		if m := r.members[slot]; m.Name == name && m.Profile == profile {
			return true
		} else if m.Relabelled >= maxRelabels {
			return false
		}
		next = r.members[slot].continued(r.now)
		r.Leave(id)
	}
	next.Host, next.Name, next.Profile, next.From, next.Until = id, name, profile, r.now, Open
	next.made = r.snapshots
	if len(r.free) == 0 {
		r.members, r.free = append(r.members, nil), append(r.free, len(r.members))
	}
	r.slots[id], r.members[r.free[0]], r.free = r.free[0], next, r.free[1:]
	return true
}

// continued returns a copy in which everything in progress counts from now on.
func (m Member) continued(now int64) *Member {
	m.Relabelled++
	m.Changed, m.Overflow, m.batches = now, nil, slices.Clone(m.batches)
	for i := range m.batches {
		m.batches[i].from = now
	}
	if m.Unknown != 0 {
		m.Unknown = now
	}
	if m.Debt != nil {
		m.Debt = new(*m.Debt)
		m.Debt.From = now
	}
	return &m
}

// Leave ends a host's membership. The fixes that it still needed do not count as received.
func (r *Recorder) Leave(id fleet.HostID) {
	slot, known := r.slots[id]
	if !known {
		return
	}
	r.SetDown(id, 0, "", r.now)
	r.SetDebt(id, 0, 0)
	r.SetUnknown(id, false)
	m := r.edit(slot)
	r.need(slot, m, Needs{}, Needed, dates{ran: Open})
	m.Until, m.receipts, m.patches = r.now, nil, nil
	delete(r.slots, id)
}

// SetDown records that a member left rotation, or with kind 0 that it returned. The time may be
// in the past, because a missing heartbeat shows only later.
func (r *Recorder) SetDown(id fleet.HostID, kind Kind, detail string, at int64) {
	slot, known := r.slots[id]
	if !known || r.members[slot].Down == kind {
		return
	}
	m := r.edit(slot)
	if at = max(m.Changed, r.closed, min(at, r.now)); m.Down != 0 && at > m.Changed {
		r.add(m, m.downtime(slot, at))
	}
	m.Down, m.Detail, m.Changed = kind, detail, at
}

func (m *Member) downtime(slot int, until int64) Interval {
	return Interval{Member: slot, Kind: m.Down, From: m.Changed, Since: m.Changed, Until: until, Note: m.Detail}
}

// SetNeeds records all that a member needs now. evidence is a checksum of what the host runs. A
// fix that is no longer needed counts as received only if the evidence changed: otherwise only
// the server's data did.
func (r *Recorder) SetNeeds(id fleet.HostID, needs Needs, evidence uint32) {
	r.setNeeds(id, needs, evidence, dates{ran: Open})
}

func (r *Recorder) setNeeds(id fleet.HostID, needs Needs, evidence uint32, when dates) {
	slot, known := r.slots[id]
	if !known || r.members[slot].needs == needs && r.members[slot].Evidence == evidence {
		return
	}
	m, kind := r.edit(slot), Patched
	if m.Evidence == evidence {
		kind = Needed
	}
	m.Evidence = evidence
	r.need(slot, m, needs, kind, when)
}

// SetDebt records since when a member owes a reboot, and its deadline. 0 means none.
func (r *Recorder) SetDebt(id fleet.HostID, since, due int64) {
	slot, known := r.slots[id]
	if !known {
		return
	}
	old := r.members[slot].Debt
	if old == nil && since == 0 || old != nil && old.Since == since && old.Value == due {
		return
	}
	m := r.edit(slot)
	if m.Debt = nil; old != nil {
		ended := *old
		ended.Member, ended.Until = slot, r.now
		r.add(m, ended)
	}
	if since != 0 {
		m.Debt = &Interval{Kind: RebootDebt, From: r.now, Until: Open, Since: since, Value: due}
	}
}

// SetUnknown records whether a member may need fixes that it has not reported.
func (r *Recorder) SetUnknown(id fleet.HostID, unknown bool) {
	slot, known := r.slots[id]
	if !known || unknown == (r.members[slot].Unknown != 0) {
		return
	}
	m := r.edit(slot)
	if unknown {
		m.Unknown = r.now
		return
	}
	if m.Unknown < r.now { // a new list usually follows its digest at once
		r.add(m, m.unknown(slot, r.now))
	}
	m.Unknown = 0
}

func (m *Member) unknown(slot int, until int64) Interval {
	return Interval{Member: slot, Kind: ListUnknown, From: m.Unknown, Since: m.Unknown, Until: until}
}

// AddLivePatch records that a member completed a live patch. reboot is how long a reboot would
// have taken, 0 if that is unknown.
func (r *Recorder) AddLivePatch(id fleet.HostID, rollout string, reboot time.Duration) {
	if slot, known := r.slots[id]; known {
		r.add(r.edit(slot), Interval{Member: slot, Kind: LivePatched, From: r.now, Until: r.now, Since: r.now,
			Count: 1, Value: int64(reboot.Round(time.Second) / time.Second), Note: rollout})
	}
}

// AddStop records a decision of the gate, once for each rollout, outcome and day.
func (r *Recorder) AddStop(s Stop) {
	today := r.today()
	if len(today.Day.Stops) >= maxStopsPerDay || slices.ContainsFunc(today.Day.Stops, func(o Stop) bool { return o.Rollout == s.Rollout && o.Reverted == s.Reverted }) {
		return
	}
	s.At, s.Reason = r.now, humanize.Truncate(s.Reason, maxNote)
	today.Day.Stops, today.Earliest = append(today.Day.Stops, s), min(today.Earliest, r.now)
}

// UseBudget records that a rollout uses a budget. Beyond the limit it replaces the one that was unused for longest.
func (r *Recorder) UseBudget(b Budget) {
	oldest := 0
	for i := range r.budgets {
		if r.budgets[i].Budget == b {
			r.budgets[i].Last = r.now
			return
		}
		if r.budgets[i].Last < r.budgets[oldest].Last {
			oldest = i
		}
	}
	if len(r.budgets) >= maxBudgets {
		r.budgets = slices.Delete(r.budgets, oldest, oldest+1)
	}
	r.budgets = append(r.budgets, UsedBudget{b, r.now, r.now})
}

// daysInMemory covers a report on the last month, and on the calendar month before.
const daysInMemory = 63

// Stored records that the store has a finished day, and keeps only recent days in memory.
func (r *Recorder) Stored(day *Day) {
	for i := range r.days[:len(r.days)-1] {
		d := &r.days[i]
		if d.Number == day.Number {
			d.Day, d.Saved = day, true
		}
		if d.Saved && i < len(r.days)-daysInMemory {
			d.Day = nil
		}
	}
}
