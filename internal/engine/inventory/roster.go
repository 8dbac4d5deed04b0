package inventory

import (
	"slices"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// roster gives each host a slot, by which the index and the planners find it. A join or a revocation
// changes no other host's slot.
type roster struct {
	slots []*HostStatus // nil where a host has left
	// compacted is set by the first call of Compact.
	compacted bool
	// ids are sorted, and lack the changes of the hosts in pending. Queries share them, so no element ever changes.
	ids, pending []fleet.HostID
}

func (v *Inventory) occupy(h *HostStatus) {
	r := &v.roster
	r.slots, v.Pulses = append(r.slots, h), append(v.Pulses, Pulse{Heard: h.heard()})
	h.Place = int32(len(r.slots)) //nolint:gosec // a fleet has far fewer hosts
	if n := len(r.ids); len(r.pending) == 0 && (n == 0 || r.ids[n-1] < h.ID) {
		r.ids = append(r.ids, h.ID)
	} else {
		r.pending = append(r.pending, h.ID)
	}
}

func (v *Inventory) vacate(h *HostStatus) {
	r := &v.roster
	r.slots[h.Place-1], v.Pulses[h.Place-1] = nil, Pulse{}
	r.pending, v.news.Left = append(r.pending, h.ID), append(v.news.Left, h)
}

// Slots returns the hosts by slot, with nil for a vacant one. The caller must not change them.
func (v *Inventory) Slots() []*HostStatus { return v.roster.slots }

// Place returns the slot of a host, and false if it is not enrolled.
func (v *Inventory) Place(id fleet.HostID) (int32, bool) {
	h := v.ByID[id]
	if h == nil {
		return 0, false
	}
	return h.Place - 1, true
}

// WithRoom returns the capacity for a slice by slot, so that the next joins do not copy it.
func WithRoom(slots int) int { return slots + slots/8 }

// minVacant keeps a small fleet from being compacted for every few hosts that leave.
const minVacant = 1000

// Compact numbers the slots in the order of the IDs, and invalidates the plans. It does so only on
// its first call, and when most slots are vacant.
func (v *Inventory) Compact() {
	r := &v.roster
	if vacant := len(r.slots) - len(v.ByID); r.compacted && vacant <= max(minVacant, len(v.ByID)) {
		return
	}
	ids, before := v.Hosts(), v.Pulses
	r.slots, r.compacted, v.Pulses = make([]*HostStatus, len(ids), WithRoom(len(ids))), true, make([]Pulse, len(ids), WithRoom(len(ids)))
	for i, id := range ids {
		h := v.ByID[id]
		r.slots[i], v.Pulses[i] = h, before[h.Place-1]
		h.Place = int32(i + 1) //nolint:gosec // as in occupy
	}
	v.invalidatePlans()
}

// Hosts returns the IDs of all enrolled hosts in order. The result never changes.
func (v *Inventory) Hosts() []fleet.HostID {
	r := &v.roster
	if len(r.pending) == 0 {
		return r.ids
	}
	slices.Sort(r.pending)
	merged, rest := make([]fleet.HostID, 0, len(v.ByID)+minVacant), r.ids
	for _, id := range slices.Compact(r.pending) {
		at, listed := slices.BinarySearch(rest, id)
		merged, rest = append(merged, rest[:at]...), rest[at:]
		if listed {
			rest = rest[1:]
		}
		if v.ByID[id] != nil {
			merged = append(merged, id)
		}
	}
	r.ids, r.pending = append(merged, rest...), nil
	return r.ids
}
