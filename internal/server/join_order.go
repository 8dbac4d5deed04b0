package server

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/server/enrol"
)

// joinPatience is how long a join waits for earlier ones. The order only saves work.
const joinPatience = time.Second

// joinOrder lets concurrent joins reach the event loop in the order of their host IDs, which begin with the
// millisecond of the join. The engine appends such a host to its index, and rebuilds the whole index for any other.
type joinOrder struct {
	mu      sync.Mutex // guards the rest
	storing []*joinTicket
	stored  []enrol.Registration // sorted by ID
}

// joinTicket is one join that is being stored.
type joinTicket struct {
	at   time.Time
	done chan struct{}
}

// begin returns the ticket of a join, with the time for its host ID. The caller must call end.
func (q *joinOrder) begin(wall func() time.Time) *joinTicket {
	q.mu.Lock()
	defer q.mu.Unlock()
	t := &joinTicket{wall(), make(chan struct{})}
	q.storing = append(q.storing, t)
	return t
}

// end lets later joins go on. It may be called again.
func (q *joinOrder) end(t *joinTicket) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if i := slices.Index(q.storing, t); i >= 0 {
		q.storing = slices.Delete(q.storing, i, i+1)
		close(t.done)
	}
}

// await queues a stored host, and waits for the joins that may have a lower ID.
func (q *joinOrder) await(t *joinTicket, reg enrol.Registration) {
	q.mu.Lock()
	i, _ := slices.BinarySearchFunc(q.stored, reg, compareIDs)
	q.stored = slices.Insert(q.stored, i, reg)
	others := slices.Clone(q.storing)
	q.mu.Unlock()
	q.end(t)
	timeout := time.After(joinPatience)
	for _, other := range others {
		if other.at.UnixMilli() > t.at.UnixMilli() {
			continue
		}
		select {
		case <-other.done:
		case <-timeout:
			return
		}
	}
}

// take removes the queued hosts up to and including one, and returns them in order.
func (q *joinOrder) take(last enrol.Registration) (hosts []enrol.Registration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.stored) > 0 && compareIDs(q.stored[0], last) <= 0 {
		hosts, q.stored = append(hosts, q.stored[0]), q.stored[1:]
	}
	return hosts
}

func compareIDs(a, b enrol.Registration) int { return cmp.Compare(a.Host, b.Host) }
