package loop

import (
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/contact"
)

// Fleet is what a query sees while the event loop runs it.
type Fleet struct {
	State     *state.State
	Inventory *inventory.Inventory
	Hosts     *contact.Directory
	// Index is up to date for the queries of Reader.WithIndex, and nil for the other ones of Look.
	Index  *index.View
	Server Server
}

// Server is what a query may ask about the event loop itself.
type Server interface {
	// Desired returns what a host should be.
	Desired(h *contact.Host) wire.Desired
	// MayLeave reports whether a host may begin its order. One that is replaced waits for its successor.
	MayLeave(d wire.Desired) bool
	// Held returns why nothing is decided, or "".
	Held() string
	// AdmissionsUnsettled reports whether the store may yet acknowledge admissions that the index lacks.
	AdmissionsUnsettled() bool
	// Moves grows whenever something is heard or decided.
	Moves() uint64
	Shards() []api.Shard
}

// Editor is a Fleet whose hosts and inventory may be changed. Only a stored record changes the State.
type Editor struct {
	*Fleet
	Roster *contact.Roster
	// Wake says that something has changed on which a decision may rest.
	Wake func()
}

// Parts divides the enrolled hosts into steps. An empty fleet has one empty part.
func (f *Fleet) Parts() [][]fleet.HostID {
	if ids := f.Inventory.Hosts(); len(ids) > 0 {
		return slices.Collect(slices.Chunk(ids, HostsPerStep))
	}
	return [][]fleet.HostID{nil}
}
