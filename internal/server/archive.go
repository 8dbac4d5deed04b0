package server

import (
	"context"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/store"
)

func (o *owner) archives(r state.Record) func(context.Context) error {
	return store.Writer(o.store.Retired, o.state, r)
}

// Retired returns a page of archived rollouts: see archive.Page.
func (s *Server) Retired(ctx context.Context, before uint64) (page []explain.Status, next uint64, err error) {
	return store.Page(ctx, s.store.Retired, before)
}

func (s *Server) retired(ctx context.Context, id string) (explain.Status, error) {
	return store.Get(ctx, s.store.Retired, id)
}
