package server

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// fallbackBlocks caches the blocks of the state with one sequence number.
type fallbackBlocks struct {
	seq uint64
	all state.Blocks
	// named are the updates that are blocked on any host: the newest fleet-wide ones, and then the local ones.
	named []packages.Release
}

func wantsFallback(request []byte) bool {
	var q wire.OrdersRequest
	return len(request) > 0 && wire.Decode(request, &q) == nil && q.Fallback
}

func fallbackBlocksOf(s *state.State) *fallbackBlocks {
	b := &fallbackBlocks{seq: s.Seq(), all: s.Blocks()}
	b.named = slices.DeleteFunc(s.EverBlocked(), func(r packages.Release) bool { return !s.UpdateBlocked(r) })
	b.named = b.named[:min(len(b.named), wire.MaxFallbackBlocks/2)]
	var local []packages.Release
	for _, scope := range b.all.Local {
		for key := range scope.Targets {
			if release, is := state.BlockedRelease(key); is {
				local = append(local, release)
			}
		}
	}
	slices.Sort(local)
	b.named = append(b.named, local[:min(len(local), wire.MaxFallbackBlocks/2)]...)
	return b
}

// fallbackOf returns the blocks of a host. Those among its pending updates come first. The others
// matter if its package lists or its mirror are behind.
func (o *owner) fallbackOf(id fleet.HostID) *wire.Fallback {
	if o.fallback == nil || o.fallback.seq != o.state.Seq() {
		o.fallback = fallbackBlocksOf(o.state)
	}
	h, blocks, f := o.hosts[id].status, o.fallback.all.Binding(o.hosts[id].status.Peers), &wire.Fallback{}
	scopes, seen := blocks.Local.ScopesOf(h.Labels), map[packages.Release]bool{}
	add := func(release packages.Release, blocked bool) {
		if blocked && !seen[release] && len(f.Blocked) < wire.MaxFallbackBlocks {
			seen[release], f.Blocked = true, append(f.Blocked, release)
		}
	}
	if list := o.view.Updates.List(h.Report.Updates.Digest); list != nil {
		for i := range list.Updates {
			release := list.Updates[i].Release()
			_, blocked := blocks.On(scopes, release, list.Updates[i].Package)
			add(release, blocked)
		}
	}
	if decided := o.state.Decided(id); decided != nil {
		for _, r := range decided.Rejected {
			add(r.Release, true)
		}
	}
	for _, release := range o.fallback.named {
		_, blocked := blocks.On(scopes, release, packages.Package{})
		add(release, blocked)
	}
	return f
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
func (t *fallbackTurns) of(id fleet.HostID, hosts map[fleet.HostID]*host, now time.Time) uint32 {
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
func (t *fallbackTurns) prepare(hosts map[fleet.HostID]*host, now time.Time) {
	if len(hosts) > hostsPerStep {
		t.renew(hosts, now)
	}
}

// renew starts a numbering, which t.sorted delivers.
func (t *fallbackTurns) renew(hosts map[fleet.HostID]*host, now time.Time) {
	lasting := make([]namedHost, 0, len(hosts))
	for _, h := range hosts {
		if h.reg.Ephemeral == 0 {
			lasting = append(lasting, namedHost{h.reg.Name, h.reg.Host})
		}
	}
	sorted := make(chan map[fleet.HostID]uint32, 1)
	t.sorted, t.expires = sorted, now.Add(time.Duration(len(hosts))*turnsLastPerHost)
	if len(lasting) <= hostsPerStep {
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
