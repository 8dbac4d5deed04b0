package plan

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/heap"
)

// entry is a host in a queue. It is void when the host has left that queue.
type entry struct {
	order uint64
	host  int32
	rank  uint32 // comes before the order
}

// Before says that a is to start before b.
func (a entry) Before(b entry) bool {
	switch {
	case a.rank != b.rank:
		return a.rank < b.rank
	case a.order != b.order:
		return a.order < b.order
	}
	return a.host < b.host
}

func (a entry) compare(b entry) int {
	switch {
	case a.Before(b):
		return -1
	case a == b:
		return 0
	}
	return 1
}

// queue gives back entries in order. What comes in before the first pop is
// sorted at once; what comes later goes through a heap.
type queue struct {
	sorted []entry // from head on
	head   int
	late   heap.Heap[entry]
	ripe   bool // sorted is in order
}

func (q *queue) push(e entry) {
	if !q.ripe {
		q.sorted = append(q.sorted, e)
		return
	}
	q.late.Push(e)
}

// peek is the first entry, and false if there is none.
func (q *queue) peek() (entry, bool) {
	if !q.ripe {
		slices.SortFunc(q.sorted, entry.compare)
		q.ripe = true
	}
	switch {
	case q.fromSorted():
		return q.sorted[q.head], true
	case len(q.late) > 0:
		return q.late[0], true
	}
	return entry{}, false
}

func (q *queue) fromSorted() bool {
	return q.head < len(q.sorted) && (len(q.late) == 0 || q.sorted[q.head].Before(q.late[0]))
}

// pop removes what peek has shown.
func (q *queue) pop() {
	if !q.fromSorted() {
		q.late.Pop()
		return
	}
	if q.head++; q.head == len(q.sorted) {
		q.sorted, q.head = q.sorted[:0], 0
	}
}

// prefetch reads what the next hosts of a queue will need, at every readAhead-th host. The queue
// is in random order, so each host costs two cache misses in a row. Here those of many hosts overlap.
func (p *Planner) prefetch(q *queue) {
	const readAhead = 32
	if q.head%readAhead != 0 {
		return
	}
	var sum int32
	for _, e := range q.sorted[q.head:min(q.head+readAhead, len(q.sorted))] {
		if x := &p.hosts[e.host]; x.n > 0 {
			sum += p.members[x.groups] + p.members[x.groups+x.n-1]
		}
	}
	p.prefetched = sum
}

// gateFlags describe a gate. They are kept apart from its queue, so that those of many gates share a cache line.
type gateFlags struct {
	used   bool // a host has waited at it
	open   bool // it is in Planner.open
	merged bool // it is in the heads of the running call of Next
}

// openGate notes that a gate may have room.
func (p *Planner) openGate(id int32) {
	if g := &p.flags[id]; !g.open {
		g.open = true
		p.open = append(p.open, id)
	}
}

// timer is a group that may get room at a time, or a host that may start again.
type timer struct {
	at    int64
	group int32
	host  bool
}

// Before says that a is due before b.
func (a timer) Before(b timer) bool { return a.at < b.at }

// window counts events of the last span, oldest first.
type window struct {
	events []event
	n      int
}

type event struct {
	at int64
	n  int
}

func (e event) compare(at int64) int { return cmp.Compare(e.at, at) }

func (w *window) add(at time.Time) {
	w.n++
	t := at.UnixNano()
	i := len(w.events)
	if i > 0 && w.events[i-1].at >= t { // told late: keep the order
		i, _ = slices.BinarySearchFunc(w.events, t, event.compare)
	}
	if i < len(w.events) && w.events[i].at == t {
		w.events[i].n++
		return
	}
	w.events = slices.Insert(w.events, i, event{t, 1})
}

// remove takes back one event of a time, if it still counts.
func (w *window) remove(at int64) {
	i, ok := slices.BinarySearchFunc(w.events, at, event.compare)
	if !ok {
		return
	}
	w.n--
	if w.events[i].n--; w.events[i].n == 0 {
		w.events = slices.Delete(w.events, i, i+1)
	}
}

// expire drops what is older than span, and says how many are left and when
// the oldest of them goes.
func (w *window) expire(now time.Time, span time.Duration) (n int, until int64) {
	limit := now.UnixNano() - int64(span)
	drop := 0
	for drop < len(w.events) && w.events[drop].at <= limit {
		w.n -= w.events[drop].n
		drop++
	}
	if drop > 0 {
		w.events = slices.Delete(w.events, 0, drop)
	}
	if len(w.events) == 0 {
		return 0, 0
	}
	return w.n, w.events[0].at + int64(span)
}
