package query

import (
	"context"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/remedy"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// Blocks lists the blocked versions that concern the context's scope.
func (s *Service) Blocks(ctx context.Context) ([]api.Block, error) {
	hosts, err := fleet.ParseSelector(scope.Of(ctx).String())
	if err != nil {
		return nil, err
	}
	var ofHosts []api.Block
	err = s.loop.InspectHosts(ctx, func(st *state.State, v *inventory.Inventory, part []fleet.HostID, now time.Time) {
		ofHosts = remedy.AddHostBlocks(ofHosts, remedy.Fleet{State: st, Inventory: v, Now: now}, part)
	})
	if err != nil {
		return nil, err
	}
	return loop.Look(ctx, s.loop, func(f *loop.Fleet) ([]api.Block, error) {
		return remedy.Blocks(remedy.Fleet{State: f.State, Inventory: f.Inventory, Now: s.clock.Now()}, hosts, ofHosts), nil
	})
}
