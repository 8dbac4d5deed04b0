package hosthistory

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
)

// record is an entry with what only the server reads.
type record struct {
	api.HistoryEntry
	// selector is that of the rollout. It decides which scopes may read its policy and who asked.
	selector string
	// seq is the host's number of the change. An inferred entry has a fingerprint instead.
	seq, fingerprint uint64
}

// A segment is closed at any of these limits. The age lets a small fleet's entries expire.
const (
	segmentEntries = 4096
	segmentBytes   = 1 << 20
	segmentAge     = 7 * 24 * time.Hour
)

// segment is a run of entries, with each text and each item once. All slices only grow, so a copy is a snapshot.
type segment struct {
	texts []string
	items []api.HistoryItem
	// packedItems has seven varints for each item: six indexes of texts, and the undo flag.
	packedItems []byte
	// rows are varints: see builder.add.
	rows [][]byte
}

// builder appends to a segment.
type builder struct {
	segment
	textAt map[string]uint64
	itemAt map[api.HistoryItem]uint64
	bytes  int
	begun  time.Time
}

func newBuilder(now time.Time) *builder {
	return &builder{textAt: map[string]uint64{}, itemAt: map[api.HistoryItem]uint64{}, begun: now}
}

func (b *builder) full(now time.Time) bool {
	return len(b.rows) >= segmentEntries || b.bytes >= segmentBytes || now.Sub(b.begun) >= segmentAge
}

func appendNumbers(to []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		to = binary.AppendUvarint(to, n)
	}
	return to
}

func (b *builder) appendTexts(to []byte, texts ...string) []byte {
	for _, text := range texts {
		i, known := b.textAt[text]
		if !known {
			i = uint64(len(b.texts))
			b.textAt[text], b.texts, b.bytes = i, append(b.texts, text), b.bytes+len(text)
		}
		to = binary.AppendUvarint(to, i)
	}
	return to
}

func (b *builder) item(x api.HistoryItem) uint64 {
	i, known := b.itemAt[x]
	if known {
		return i
	}
	var undo byte
	if x.Undo {
		undo = 1
	}
	i = uint64(len(b.items))
	b.itemAt[x], b.items = i, append(b.items, x)
	b.packedItems = append(b.appendTexts(b.packedItems, string(x.Kind), x.Name, x.Arch, x.Source, x.From, x.To), undo)
	return i
}

// add appends a row. It starts with the fields that queries and cursors need, which head reads.
func (b *builder) add(r *record) {
	var scratch [256]byte
	row := b.appendTexts(scratch[:0], r.Host, r.HostName, r.Rollout)
	row = appendNumbers(row, uint64(r.Time.Unix()), r.seq, r.fingerprint, uint64(len(r.Items)))
	for _, x := range r.Items {
		row = binary.AppendUvarint(row, b.item(x))
	}
	row = b.appendTexts(row, string(r.Outcome), r.Reboot, r.Policy, r.RequestedBy, r.Detail, r.selector)
	row = b.appendTexts(appendNumbers(row, uint64(r.Reboots), uint64(len(r.Restarted))), r.Restarted...)
	for _, d := range r.Downtime { // these fill the rest of the row, which earlier releases ignore
		var lasts uint64
		if d.Lasts {
			lasts = 1
		}
		row = appendNumbers(b.appendTexts(row, d.Unit), uint64(d.Millis), uint64(d.Stops), lasts)
	}
	b.rows, b.bytes = append(b.rows, slices.Clone(row)), b.bytes+len(row)
}

var errMalformed = errors.New("it is cut short, or refers to a text or item that it lacks")

// reader reads varints. After an error, it returns zero values.
type reader struct {
	data []byte
	err  error
}

func (r *reader) fail() { r.data, r.err = nil, errMalformed }

func (r *reader) number() uint64 {
	n, size := binary.Uvarint(r.data)
	if size <= 0 {
		r.fail()
		return 0
	}
	r.data = r.data[size:]
	return n
}

// count reads the number of things that follow, each of which has at least one byte.
func (r *reader) count() int {
	n := r.number()
	if n > uint64(len(r.data)) {
		r.fail()
		return 0
	}
	return int(n)
}

func (r *reader) bytes() (b []byte) {
	n := r.count()
	b, r.data = r.data[:n], r.data[n:]
	return b
}

// lookup reads an index of a table.
func lookup[T any](r *reader, table []T) (none T) {
	i := r.number()
	if i >= uint64(len(table)) {
		r.fail()
		return none
	}
	return table[i]
}

// head reads the first fields of a row into e.
func (s *segment) head(r *reader, e *record) {
	e.Host, e.HostName, e.Rollout = lookup(r, s.texts), lookup(r, s.texts), lookup(r, s.texts)
	e.Time, e.seq, e.fingerprint = time.Unix(int64(r.number()), 0).UTC(), r.number(), r.number()
}

// rest reads the other fields, with only the items that are wanted.
func (s *segment) rest(r *reader, e *record, wanted []*api.HistoryItem) {
	for range r.count() {
		if x := lookup(r, wanted); x != nil {
			e.Items = append(e.Items, *x)
		}
	}
	text := func() string { return lookup(r, s.texts) }
	e.Outcome, e.Reboot, e.Policy, e.RequestedBy, e.Detail, e.selector = api.HistoryOutcome(text()), text(), text(), text(), text(), text()
	e.Reboots = int(r.number())
	for range r.count() {
		e.Restarted = append(e.Restarted, text())
	}
	for len(r.data) > 0 {
		e.Downtime = append(e.Downtime, api.ServiceDowntime{Unit: text(), Millis: int64(r.number()), Stops: int(r.number()), Lasts: r.number() != 0})
	}
}

// heads calls visit with the first fields of each row. visit must not keep the pointer.
func (s *segment) heads(visit func(*record)) error {
	var e record
	for _, row := range s.rows {
		r := reader{data: row}
		if s.head(&r, &e); r.err != nil {
			return r.err
		}
		visit(&e)
	}
	return nil
}

// encode returns the texts, the items and the rows, each after their number. Texts and rows start with their length.
func (s *segment) encode() []byte {
	data := appendNumbers(nil, uint64(len(s.texts)))
	for _, text := range s.texts {
		data = append(appendNumbers(data, uint64(len(text))), text...)
	}
	data = append(appendNumbers(data, uint64(len(s.items))), s.packedItems...)
	data = appendNumbers(data, uint64(len(s.rows)))
	for _, row := range s.rows {
		data = append(appendNumbers(data, uint64(len(row))), row...)
	}
	return data
}

func decodeSegment(data []byte) (*segment, error) {
	r := &reader{data: data}
	s := &segment{texts: make([]string, r.count())}
	for i := range s.texts {
		s.texts[i] = string(r.bytes())
	}
	text := func() string { return lookup(r, s.texts) }
	n := r.count()
	s.items = make([]api.HistoryItem, 0, min(n, segmentEntries))
	for ; n > 0 && r.err == nil; n-- {
		s.items = append(s.items, api.HistoryItem{Kind: api.HistoryKind(text()), Name: text(), Arch: text(), Source: text(), From: text(), To: text(), Undo: r.number() != 0})
	}
	s.rows = make([][]byte, r.count())
	for i := range s.rows {
		s.rows[i] = r.bytes()
	}
	return s, r.err
}
