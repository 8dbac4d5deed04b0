package server

import (
	"slices"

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
	h, blocks, f := o.hosts.Host(id).Status(), o.fallback.all, &wire.Fallback{}
	scopes, seen := blocks.Local.ScopesOf(h.Labels), map[packages.Release]bool{}
	add := func(release packages.Release, blocked bool) {
		if blocked && !seen[release] && len(f.Blocked) < wire.MaxFallbackBlocks {
			seen[release], f.Blocked = true, append(f.Blocked, release)
		}
	}
	if list := o.view.Updates.List(h.Report.Updates.Digest); list != nil {
		for i := range list.Updates {
			release := list.Updates[i].Release()
			_, blocked := blocks.Keeps(h.Peers, scopes, release, list.Updates[i].Package)
			add(release, blocked)
		}
	}
	if decided := o.state.Decided(id); decided != nil {
		for _, r := range decided.Rejected {
			add(r.Release, true)
		}
	}
	for _, release := range o.fallback.named {
		_, blocked := blocks.Keeps(h.Peers, scopes, release, packages.Package{})
		add(release, blocked)
	}
	return f
}
