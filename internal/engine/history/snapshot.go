package history

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"unique"

	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Version is that of the stored formats: the checkpoint and the day. Version 2 added ListUnknown and the kinds after it.
const Version = 2

// ErrNewer means that a newer release wrote a file.
var ErrNewer = errors.New("a newer release of afloat wrote it; run that release")

// Snapshot is a history at one time. It shares only memory that the recorder never changes.
type Snapshot struct {
	Revision int64 `json:"revision"`
	// Start and Now bound the recorded time.
	Start   int64        `json:"start"`
	Now     int64        `json:"now"`
	Days    []DayRef     `json:"days"` // the last one is today
	Gaps    []Gap        `json:"gaps,omitempty"`
	Budgets []UsedBudget `json:"budgets,omitempty"`
	CVEs    []cve.ID     `json:"cves,omitempty"`
	// Members is indexed by Interval.Member. Free slots are nil.
	Members []*Member `json:"-"`
}

// Snapshot copies one pointer for each member.
func (r *Recorder) Snapshot() *Snapshot {
	r.snapshots++
	r.closed = r.now - ClosesAfter
	s := &Snapshot{r.revision, r.start, r.now, slices.Clone(r.days), slices.Clone(r.gaps), slices.Clone(r.budgets), slices.Clone(r.cves), slices.Clone(r.members)}
	s.Days[len(s.Days)-1].Day = new(*r.today().Day) // the recorder only appends to its slices
	return s
}

// Checkpoint returns a snapshot with the next revision, to be stored.
func (r *Recorder) Checkpoint() *Snapshot {
	r.revision++
	return r.Snapshot()
}

// Each calls visit for all intervals that touch a period, including those in progress, as they
// were known at its end. It skips days that are not in memory. visit must not keep the pointer.
func (s *Snapshot) Each(since, until int64, visit func(*Interval)) error {
	touching := func(iv *Interval) {
		if iv.From <= until && iv.Until >= since {
			visit(iv)
		}
	}
	read := func(packed func(*Day) []byte, visit func(*Interval)) error {
		for _, d := range s.Days {
			if d.Day == nil || !d.Overlaps(since, until) {
				continue
			}
			if err := d.Day.each(packed(d.Day), s.Members, visit); err != nil {
				return fmt.Errorf("read day %d of the history: %w", d.Number, err)
			}
		}
		return nil
	}
	retracted := retractions{}
	err := read(func(d *Day) []byte { return d.Retracted }, func(iv *Interval) {
		if iv.Value <= until {
			retracted[retractionOf(iv)]++
		}
	})
	err = cmp.Or(err, read(func(d *Day) []byte { return d.Packed }, func(iv *Interval) {
		laterCorrection := iv.Value > until && (iv.Kind == Patched || iv.Kind == Needed)
		if !laterCorrection && retracted.apply(iv) {
			touching(iv)
		}
	}))
	if err != nil {
		return err
	}
	var iv Interval
	for slot, m := range s.Members {
		if m == nil {
			continue
		}
		for _, iv = range m.Overflow {
			touching(&iv)
		}
		for _, b := range m.batches {
			iv = b.interval(slot, Needed, Open)
			touching(&iv)
		}
		if m.Down != 0 {
			iv = m.downtime(slot, Open)
			touching(&iv)
		}
		if m.Unknown != 0 {
			iv = m.unknown(slot, Open)
			touching(&iv)
		}
		if m.Debt != nil {
			iv = *m.Debt
			iv.Member = slot
			touching(&iv)
		}
	}
	return nil
}

// retractions counts the entries of Day.Retracted that have not met their interval yet.
type retractions map[[2]int64]int

func retractionOf(iv *Interval) [2]int64 {
	return [2]int64{int64(iv.Member)<<8 | int64(iv.Kind)<<3 | int64(iv.Severity), iv.Until}
}

// apply turns a reverted patch into a need. It returns false for a reverted live patch, of which nothing is left.
func (r retractions) apply(iv *Interval) bool {
	if len(r) == 0 || iv.Kind != Patched && iv.Kind != LivePatched || r[retractionOf(iv)] == 0 {
		return true
	}
	r[retractionOf(iv)]--
	if iv.Kind == LivePatched {
		return false
	}
	iv.Kind = Needed
	return true
}

// checkpoint is the stored form of everything but the finished days.
type checkpoint struct {
	Version int `json:"version"`
	Snapshot
	Today *Day `json:"today"`
	// Texts has each profile and each set of fixes once.
	Texts []string        `json:"texts"`
	Slots []*storedMember `json:"members"` // must come last: see Encode
}

type storedMember struct {
	Member
	// Labels and Needs are indexes in Texts. A batch is such an index, since and from.
	Labels  int64      `json:"labels"`
	Needs   int64      `json:"needs,omitempty"`
	Batches [][3]int64 `json:"batches,omitempty"`
	// Receipts has five signed varints for each: an index in Texts, until minus that of the one
	// before, until - from, from - since and the slot.
	Receipts []byte `json:"receipts,omitempty"`
	// LivePatches has the fields of each livePatch, in their order.
	LivePatches [][6]int64 `json:"live_patches,omitempty"`
}

// Encode returns a checkpoint. The finished days are stored separately, before it.
func (s *Snapshot) Encode() ([]byte, error) {
	c := checkpoint{Version: Version, Snapshot: *s, Today: s.Days[len(s.Days)-1].Day, Texts: []string{""}, Slots: []*storedMember{}}
	indexes := map[unique.Handle[string]]int64{{}: 0}
	index := func(text unique.Handle[string]) int64 {
		if _, known := indexes[text]; !known {
			indexes[text], c.Texts = int64(len(c.Texts)), append(c.Texts, text.Value())
		}
		return indexes[text]
	}
	// Members are encoded one by one, because encoding/json keeps a buffer as large as its largest value.
	const typicalMember = 400 // bytes
	members := bytes.NewBuffer(make([]byte, 0, len(s.Members)*typicalMember))
	encoder, stored := json.NewEncoder(members), new(storedMember)
	for slot, m := range s.Members {
		if slot > 0 {
			members.WriteByte(',')
		}
		if m == nil {
			members.WriteString("null")
			continue
		}
		*stored = storedMember{Member: *m, Labels: index(m.Profile.text), Needs: index(m.needs.text)}
		for _, b := range m.batches {
			stored.Batches = append(stored.Batches, [3]int64{index(b.fixes.text), b.since, b.from})
		}
		var before int64
		for _, x := range m.receipts {
			since, from, until := int64(x.since), int64(x.from), int64(x.until)
			for _, n := range [...]int64{index(x.fixes.text), until - before, until - from, from - since, int64(x.slot)} {
				stored.Receipts = binary.AppendVarint(stored.Receipts, n)
			}
			before = until
		}
		for _, p := range m.patches {
			stored.LivePatches = append(stored.LivePatches, [6]int64{int64(p.name), int64(p.build), int64(p.kernel), int64(p.slot), p.at, p.counted})
		}
		if err := encoder.Encode(stored); err != nil {
			return nil, err
		}
		members.Truncate(members.Len() - len("\n"))
	}
	head, err := json.Marshal(c)
	if err != nil {
		return nil, err
	}
	const end = "]}"
	members.WriteString(end)
	return slices.Insert(members.Bytes(), 0, head[:len(head)-len(end)]...), nil
}

// unmarshal fills v, whose field version points to. A newer version may have other types, so it is
// reported in place of an error about them.
func unmarshal[T checkpoint | Day](data []byte, v *T, version *int) error {
	switch err := json.Unmarshal(data, v); {
	case *version > Version:
		return fmt.Errorf("version %d (supported: up to %d): %w", *version, Version, ErrNewer)
	case err == nil && *version < 1:
		return errors.New("it has no version")
	default:
		return err
	}
}

// DecodeDay reads the JSON of a finished day, and checks it against the snapshot that lists it.
func (s *Snapshot) DecodeDay(number int64, data []byte) (*Day, error) {
	d := new(Day)
	if err := unmarshal(data, d, &d.Version); err != nil {
		return nil, err
	}
	if d.Number != number {
		return nil, fmt.Errorf("it is day %d, expected %d", d.Number, number)
	}
	return d, d.check(s.Members)
}

// Decode reads a checkpoint. The caller records the time since then as a gap.
func Decode(data []byte) (*Recorder, error) {
	var c checkpoint
	if err := unmarshal(data, &c, &c.Version); err != nil {
		return nil, err
	}
	if len(c.Days) == 0 || c.Today == nil || c.Today.Number != c.Days[len(c.Days)-1].Number {
		return nil, errors.New("it lacks the current day")
	}
	r := &Recorder{revision: c.Revision, start: c.Start, now: c.Now, closed: c.Now - ClosesAfter, days: c.Days, gaps: c.Gaps, budgets: c.Budgets, cves: c.CVEs, members: make([]*Member, len(c.Slots)),
		slots: map[fleet.HostID]int{}, notes: map[string]int{}, scratch: fleet.Labels{}}
	for i := range r.days[:len(r.days)-1] {
		r.days[i].Saved = true
	}
	r.today().Day = c.Today
	texts := textTable{c.Texts, map[int64]Profile{}, map[int64]*part{}, int64(len(c.Slots))}
	for slot, stored := range c.Slots {
		if stored == nil {
			r.free = append(r.free, slot)
			continue
		}
		if r.members[slot] = texts.restore(slot, stored); r.members[slot] == nil {
			return nil, fmt.Errorf("member %d is invalid", slot)
		}
		if stored.Until == Open {
			r.slots[stored.Host] = slot
		}
	}
	return r, c.Today.check(r.members)
}

// textTable parses each text of a checkpoint once.
type textTable struct {
	texts    []string
	profiles map[int64]Profile
	parts    map[int64]*part
	slots    int64 // number of members
}

func (t textTable) text(i int64) string {
	if uint64(i) >= uint64(len(t.texts)) {
		return ""
	}
	return t.texts[i]
}

// part returns nil for an empty set or an invalid index.
func (t textTable) part(i int64) *part {
	if t.parts[i] == nil {
		t.parts[i] = partOf(needsFrom(t.text(i)).Fixes())
	}
	return t.parts[i]
}

// restore returns nil for an invalid member.
func (t textTable) restore(slot int, stored *storedMember) *Member {
	m := stored.Member
	if _, known := t.profiles[stored.Labels]; !known {
		var labels fleet.Labels
		if json.Unmarshal([]byte(t.text(stored.Labels)), &labels) != nil {
			return nil
		}
		t.profiles[stored.Labels] = profileOf(labels, fleet.Labels{})
	}
	m.Profile = t.profiles[stored.Labels]
	if p := t.part(stored.Needs); p != nil {
		m.needs = p.fixes
	}
	for _, b := range stored.Batches {
		if t.part(b[0]) == nil {
			return nil
		}
		m.batches = append(m.batches, batch{t.part(b[0]), b[1], b[2]})
	}
	for _, p := range stored.LivePatches {
		if p[3] < 0 || p[3] >= t.slots {
			return nil
		}
		m.patches = append(m.patches, livePatch{uint32(p[0]), uint32(p[1]), uint32(p[2]), int32(p[3]), p[4], p[5]})
	}
	var until int64
	for rest := stored.Receipts; len(rest) > 0; {
		var f [5]int64
		for i := range f {
			var n int
			if f[i], n = binary.Varint(rest); n <= 0 {
				return nil
			}
			rest = rest[n:]
		}
		if until += f[1]; t.part(f[0]) == nil || f[2] < 0 || f[2] > until || until > math.MaxUint32 || f[4] < int64(reverted) || f[4] >= t.slots {
			return nil
		}
		m.receipts = append(m.receipts, receipt{t.part(f[0]), uint32(until - f[2] - f[3]), uint32(until - f[2]), uint32(until), int32(f[4])})
	}
	if m.Down > Offline || m.Debt != nil && !m.Debt.valid() || slices.ContainsFunc(m.Overflow, func(iv Interval) bool { return !iv.valid() || iv.Member != slot }) {
		return nil
	}
	return &m
}
