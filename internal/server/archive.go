package server

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/store"
)

// archives puts the rollouts that a decision retires into the archive: they must
// be there before they leave the state. nil for none.
func (o *owner) archives(r state.Record) func(context.Context) error {
	if len(r.Retires) == 0 {
		return nil
	}
	old := make([]explain.Status, len(r.Retires))
	for i, id := range r.Retires {
		old[i] = explain.Final(o.state, id)
	}
	return func(ctx context.Context) error {
		for _, st := range old {
			data, err := json.Marshal(st)
			if err != nil {
				return fmt.Errorf("archive rollout %s: %w", st.ID, err)
			}
			if err := o.store.Retired.Put(ctx, st.ID, data); err != nil {
				return err
			}
		}
		return nil
	}
}

// RetiredPage is how many retired rollouts are read at a time.
const RetiredPage = 50

// Retired lists rollouts that left the state, the newest first, from before the
// given place, 0 for the newest. next is the place to go on from, 0 at the end.
func (s *Server) Retired(ctx context.Context, before uint64) (page []explain.Status, next uint64, err error) {
	docs, next, err := s.store.Retired.Page(ctx, before, RetiredPage)
	if err != nil {
		return nil, 0, err
	}
	page = make([]explain.Status, len(docs))
	for i, data := range docs {
		if err := json.Unmarshal(data, &page[i]); err != nil {
			return nil, 0, fmt.Errorf("read archive: %w", err)
		}
	}
	return page, next, nil
}

// retired reads one rollout that left the state.
func (s *Server) retired(ctx context.Context, id string) (st explain.Status, err error) {
	if n, ok := strings.CutPrefix(id, "r"); !ok || strings.Trim(n, "0123456789") != "" {
		return st, store.ErrNotFound // no subject to ask for
	}
	data, err := s.store.Retired.Get(ctx, id)
	if err != nil {
		return st, err
	}
	if err := json.Unmarshal(data, &st); err != nil {
		return st, fmt.Errorf("read archive: %w", err)
	}
	return st, nil
}
