package contact

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// ReconnectWithin is how long agents may take to connect again after the server was unreachable.
const ReconnectWithin = 5 * time.Minute

// Directory is the part of a Roster that only reads.
type Directory struct {
	inventory *inventory.Inventory
	hosts     map[fleet.HostID]*Host // with the revoked ones
	agentless map[fleet.HostID]*Host
	// machines has the hosts that have recently reported from more than one session.
	machines map[fleet.HostID]*inventory.Machines
	modules  Modules
	beats    uint64
}

// Host returns an enrolled or revoked host, or nil.
func (d *Directory) Host(id fleet.HostID) *Host { return d.hosts[id] }

// All yields the enrolled and the revoked hosts in no order.
func (d *Directory) All() iter.Seq2[fleet.HostID, *Host] { return maps.All(d.hosts) }

// Len counts the enrolled and the revoked hosts.
func (d *Directory) Len() int { return len(d.hosts) }

// Agentless yields the enrolled hosts that have no agent.
func (d *Directory) Agentless() iter.Seq2[fleet.HostID, *Host] { return maps.All(d.agentless) }

// HasAgentless reports whether Agentless yields any.
func (d *Directory) HasAgentless() bool { return len(d.agentless) > 0 }

// Shared returns the hosts whose identity several machines use, in the order of their IDs.
func (d *Directory) Shared() (all []*Host) {
	for _, id := range slices.Sorted(maps.Keys(d.machines)) {
		if h := d.hosts[id]; h.status.Shared {
			all = append(all, h)
		}
	}
	return all
}

// Modules returns the list of loaded modules with that digest, or nil.
func (d *Directory) Modules(digest string) []string { return d.modules.List(digest) }

// Beats returns how many heartbeats have arrived.
func (d *Directory) Beats() uint64 { return d.beats }

// RevokedKeys returns the time of each revocation, by the host's key.
func (d *Directory) RevokedKeys() map[string]time.Time {
	revoked := map[string]time.Time{}
	for id := range d.inventory.Revoked {
		if h := d.hosts[id]; h != nil && !h.Agentless() && h.reg.NKey != "" {
			revoked[h.reg.NKey] = h.reg.Revoked
		}
	}
	return revoked
}

// In returns those of the hosts that are in a scope. It does not change ids.
func (d *Directory) In(sc scope.Scope, ids []fleet.HostID) []fleet.HostID {
	if !sc.Limited() {
		return ids
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id fleet.HostID) bool { return !d.hosts[id].In(sc) })
}

// Registered returns the IDs of the enrolled hosts, and then those of the revoked ones.
func (d *Directory) Registered() []fleet.HostID {
	return slices.AppendSeq(slices.Clip(d.inventory.Hosts()), maps.Keys(d.inventory.Revoked))
}

// SharedSince returns since when several machines use a host's identity, or the zero time.
func (d *Directory) SharedSince(id fleet.HostID) time.Time {
	if m := d.machines[id]; m != nil {
		return m.SharedSince()
	}
	return time.Time{}
}

// LastKnownOnline returns the time since which the host is known to have sent nothing.
func (d *Directory) LastKnownOnline(h *Host) time.Time {
	switch {
	case h.seen.After(h.loaded):
		return h.seen
	case !h.offlineSince.IsZero():
		return h.offlineSince
	case h.told.IsZero():
		return h.reg.Joined.Add(h.loaded.Sub(d.inventory.Wall(h.loaded)))
	}
	return h.loaded // it was online when the last server stopped
}

// OfflineFor reports whether a host with an agent has been offline for longer than limit. That may
// have begun before this server started, once the host has had time to connect to it.
func (d *Directory) OfflineFor(h *Host, limit time.Duration, now time.Time) bool {
	return !h.reg.Agentless() && now.Sub(d.LastKnownOnline(h)) > limit && now.Sub(d.inventory.ListensSince) > min(limit, ReconnectWithin)
}

// DropKnown removes the registrations that it has already, in all that can change.
func (d *Directory) DropKnown(hosts map[fleet.HostID]enrol.Registration) {
	maps.DeleteFunc(hosts, func(id fleet.HostID, r enrol.Registration) bool {
		h := d.hosts[id]
		return h != nil && h.reg.Mode == r.Mode && maps.Equal(h.reg.Labels, r.Labels) && h.reg.Revoked.Equal(r.Revoked) && h.reg.RevokedBy == r.RevokedBy && h.reg.Locked.Equal(r.Locked)
	})
}
