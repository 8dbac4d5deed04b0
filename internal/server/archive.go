package server

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/store"
)

// retiredPage is the number of rollouts that Retired returns.
const retiredPage = 50

// archives returns a function that archives the rollouts that r retires, or nil if there are none.
// It must succeed before r is applied. Only archives itself reads the state.
func (o *owner) archives(r state.Record) func(context.Context) error {
	if len(r.Retires) == 0 {
		return nil
	}
	old := make([]explain.Status, len(r.Retires))
	for i, id := range r.Retires {
		old[i] = explain.Final(o.state, id)
		if old[i].State() == rollout.StateIncomplete || old[i].Phase == rollout.PhaseReverted || o.state.Rollout(id).Undo.Releases != nil {
			last, _ := o.statusOf(id, &explain.StatusCount{}, r.At)
			old[i].KeepCaughtUp(last)
			old[i].Undo = last.Undo
			if last.Undo != nil {
				old[i].Undo.Active = false
			}
		}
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

// Retired returns archived rollouts from before a position, newest first; 0 starts at the newest. next is the
// position of the following page, or 0 at the end.
func (s *Server) Retired(ctx context.Context, before uint64) (page []explain.Status, next uint64, err error) {
	docs, next, err := s.store.Retired.Page(ctx, before, retiredPage)
	if err != nil {
		return nil, 0, err
	}
	page = make([]explain.Status, len(docs))
	for i, data := range docs {
		if err := json.Unmarshal(data, &page[i]); err != nil {
			return nil, 0, fmt.Errorf("read archive: %w", err)
		}
		page[i] = page[i].Archived()
	}
	page = slices.DeleteFunc(page, func(st explain.Status) bool { return !scope.Of(ctx).CoversText(st.Select) })
	return page, next, nil
}

// retired returns one archived rollout in the context's scope, or store.ErrNotFound.
func (s *Server) retired(ctx context.Context, id string) (st explain.Status, err error) {
	if n, ok := strings.CutPrefix(id, "r"); !ok || strings.Trim(n, "0123456789") != "" {
		return st, store.ErrNotFound // it would not be a valid NATS subject
	}
	data, err := s.store.Retired.Get(ctx, id)
	if err != nil {
		return st, err
	}
	if err := json.Unmarshal(data, &st); err != nil {
		return st, fmt.Errorf("read archive: %w", err)
	}
	if !scope.Of(ctx).CoversText(st.Select) {
		return explain.Status{}, store.ErrNotFound
	}
	return st.Archived(), nil
}
