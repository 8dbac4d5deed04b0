package server

import (
	"context"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/server/catalog"
	"github.com/afloat-project/afloat/internal/server/reports"
)

func (o *owner) loadUpdates(ctx context.Context) error {
	s := o.server
	inLoop := func(ctx context.Context, do func(*inventory.Inventory)) error {
		return tell(ctx, s, func(o *owner) { do(o.view.Inventory) })
	}
	s.Updates = catalog.OpenUpdates(ctx, catalog.UpdatesConfig{Files: s.store, Clock: s.clock, Log: s.log, InLoop: inLoop, Audited: s.act}, o.view.Inventory)
	s.exposure = &reports.Journal{Files: s.store, Now: s.clock.Now, Log: s.log, InLoop: inLoop}
	return nil
}
