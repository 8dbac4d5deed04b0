package contact

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// maxSortedInLoop is the largest fleet whose names the event loop sorts itself.
const maxSortedInLoop = 1000

// FallbackTurn returns wire.Fallback.Turn for a host.
func (c *Roster) FallbackTurn(id fleet.HostID, now time.Time) uint32 {
	return c.turns.of(id, c.hosts, now)
}

// fallbackTurns numbers the hosts by name, because the replicas of a service usually have neighbouring names.
type fallbackTurns struct {
	byHost  map[fleet.HostID]uint32
	expires time.Time
	// sorted delivers the next byHost. It is nil unless the hosts are being sorted.
	sorted chan map[fleet.HostID]uint32
}

// turnsLastPerHost makes a larger fleet keep its numbers longer, so that copying its names takes a negligible share of the event loop.
const turnsLastPerHost = 10 * time.Millisecond

// of returns a host's wire.Fallback.Turn. An ephemeral host gets none, or it would keep renumbering the others.
// A large fleet is sorted beside the event loop, and keeps its old numbers meanwhile. The first numbers
// are awaited, because an agent would replace its stored turn with none.
func (t *fallbackTurns) of(id fleet.HostID, hosts map[fleet.HostID]*Host, now time.Time) uint32 {
	if t.sorted == nil && !now.Before(t.expires) {
		t.renew(hosts, now)
	}
	if t.byHost == nil || len(t.sorted) > 0 {
		t.byHost = <-t.sorted
		t.sorted = nil
	}
	return t.byHost[id]
}

// prepare starts to sort a large fleet while the server loads, so that the first request does not wait for it.
func (t *fallbackTurns) prepare(hosts map[fleet.HostID]*Host, now time.Time) {
	if len(hosts) > maxSortedInLoop {
		t.renew(hosts, now)
	}
}

// renew starts a numbering, which t.sorted delivers.
func (t *fallbackTurns) renew(hosts map[fleet.HostID]*Host, now time.Time) {
	lasting := make([]namedHost, 0, len(hosts))
	for _, h := range hosts {
		if h.reg.Ephemeral == 0 {
			lasting = append(lasting, namedHost{h.reg.Name, h.reg.Host})
		}
	}
	sorted := make(chan map[fleet.HostID]uint32, 1)
	t.sorted, t.expires = sorted, now.Add(time.Duration(len(hosts))*turnsLastPerHost)
	if len(lasting) <= maxSortedInLoop {
		sorted <- numberByName(lasting)
		return
	}
	go func() { sorted <- numberByName(lasting) }()
}

type namedHost struct {
	name string
	id   fleet.HostID
}

func numberByName(hosts []namedHost) map[fleet.HostID]uint32 {
	slices.SortFunc(hosts, func(a, b namedHost) int { return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.id, b.id)) })
	numbers := make(map[fleet.HostID]uint32, len(hosts))
	for i, h := range hosts {
		numbers[h.id] = uint32(i + 1)
	}
	return numbers
}
