package index

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
)

// leaseEnd is when the lease of a host ends or becomes overdue. No record marks that time.
type leaseEnd struct {
	at   int64 // Unix nanoseconds
	host int32
}

// Before orders the heap.
func (e leaseEnd) Before(other leaseEnd) bool { return e.at < other.at }

// awaitLease has host i looked at again when its lease ends, if b waits for that. b may be nil.
func (m *Index) awaitLease(i int32, b *eligible.Blocker) {
	x := &m.Hosts[i]
	if b != nil && !b.LeasedUntil.IsZero() && b.LeasedUntil.UnixNano() != x.leaseEnd {
		x.leaseEnd = b.LeasedUntil.UnixNano()
		m.leaseEnds.Push(leaseEnd{x.leaseEnd, i})
	}
}

// endLeases updates the planners for the leases that have ended.
func (m *Index) endLeases(now time.Time) {
	for len(m.leaseEnds) > 0 && m.leaseEnds[0].at <= now.UnixNano() {
		if end := m.leaseEnds.Pop(); m.Hosts[end.host].leaseEnd == end.at {
			m.refit(end.host, now)
		}
	}
}
