package history

import (
	"cmp"
	"encoding/binary"
	"errors"
	"strings"
)

// namesMark starts an entry of Day.Notes that is an interval's Names.
const namesMark = "\n"

// Day has the intervals that ended, and the gate's decisions, on one UTC day.
type Day struct {
	Version int `json:"version"`
	// Number counts days from 1970-01-01.
	Number int64  `json:"number"`
	Stops  []Stop `json:"stops,omitempty"`
	// Notes has each Note once, or in its place the Names.
	Notes []string `json:"notes,omitempty"`
	// Packed has eight signed varints for each interval: member, kind*8 + severity, Until minus the
	// day's start, Until - From, From - Since, Count, Value and the index in Notes.
	Packed []byte `json:"intervals,omitempty"`
	// Retracted has the same form. Each entry cancels the earliest Patched or LivePatched interval of
	// this or an earlier day that has its member, kind, severity and end, for periods that end at its Value or later.
	Retracted []byte `json:"retracted,omitempty"`
}

// DayRef lists a day, which may have left memory.
type DayRef struct {
	Number int64 `json:"number"`
	// Seq counts the recorded days. The store names a day by it.
	Seq int `json:"seq"`
	// Earliest is the earliest start of anything in the day, Open if it is empty.
	Earliest int64 `json:"earliest"`
	// Day is nil if it has to be read from the store.
	Day *Day `json:"-"`
	// Saved is set once the store has the finished day.
	Saved bool `json:"-"`
}

// Overlaps reports whether the day can have anything that concerns a period.
func (d DayRef) Overlaps(since, until int64) bool {
	return d.Earliest <= until && (d.Number+1)*DaySeconds > since
}

func (d *Day) pack(to []byte, iv Interval, note int) []byte {
	for _, n := range [...]int64{int64(iv.Member), int64(iv.Kind)<<3 | int64(iv.Severity), iv.Until - d.Number*DaySeconds,
		iv.Until - iv.From, iv.From - iv.Since, int64(iv.Count), iv.Value, int64(note)} {
		to = binary.AppendVarint(to, n)
	}
	return to
}

// check returns an error if the day cannot be read.
func (d *Day) check(members []*Member) error {
	return cmp.Or(d.each(d.Packed, members, func(*Interval) {}), d.each(d.Retracted, members, func(*Interval) {}))
}

// each calls visit for every interval of a member that is not nil. visit must not keep the pointer.
func (d *Day) each(packed []byte, members []*Member, visit func(*Interval)) error {
	var iv Interval
	var f [8]int64
	for rest := packed; len(rest) > 0; {
		if rest = unpack(rest, &f); rest == nil {
			return errors.New("an interval is cut short")
		}
		if uint64(f[0]) >= uint64(len(members)) || uint64(f[7]) >= uint64(len(d.Notes)) {
			return errors.New("an interval refers to a host or note that does not exist")
		}
		if members[f[0]] == nil {
			continue
		}
		iv.Member, iv.Kind, iv.Severity, iv.Until = int(f[0]), Kind(f[1]>>3), Severity(f[1]&7), f[2]+d.Number*DaySeconds
		iv.From = iv.Until - f[3]
		iv.Since, iv.Count, iv.Value, iv.Note = iv.From-f[4], int(f[5]), f[6], d.Notes[f[7]]
		if iv.Names = ""; iv.Kind == Needed && strings.HasPrefix(iv.Note, namesMark) {
			iv.Names = iv.Note[len(namesMark):]
			iv.Note, _, _ = strings.Cut(iv.Names, "\n")
		}
		if !iv.valid() {
			return errors.New("an interval has an invalid kind, severity or length")
		}
		visit(&iv)
	}
	return nil
}

// unpack reads eight varints, and returns nil if the data ends first. A report spends most of its time here.
func unpack(data []byte, fields *[8]int64) (rest []byte) {
	var value uint64
	field, shift := 0, uint(0)
	for i, b := range data {
		value |= uint64(b&0x7f) << (shift & 63)
		if shift += 7; b < 0x80 {
			fields[field&7], value, shift = int64(value>>1)^-int64(value&1), 0, 0
			if field++; field == len(fields) {
				return data[i+1:]
			}
		}
	}
	return nil
}

func (iv *Interval) valid() bool {
	return iv.Kind >= OutByAfloat && iv.Kind <= Restarted && iv.Severity <= Unrated && iv.From <= iv.Until
}

// merge adds a later interval of the same kind and severity. Downtime keeps its total length, and
// fixes keep the longest wait.
func (iv Interval) merge(later Interval) Interval {
	switch {
	case iv.Kind.Down():
		later.From -= iv.Until - iv.From
		later.Since = later.From
	case iv.Kind == LivePatched || iv.Kind == ShortReboot:
		later.Value += iv.Value
	case iv.Until-iv.Since > later.Until-later.Since:
		iv, later = later, iv
	}
	later.Count += iv.Count
	return later
}
