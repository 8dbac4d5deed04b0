package query

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/store"
)

// retiredPage is the number of rollouts that Retired returns.
const retiredPage = 50

// Retired returns archived rollouts from before a position, newest first; 0 starts at the newest. next is the
// position of the following page, or 0 at the end.
func (s *Service) Retired(ctx context.Context, before uint64) (page []explain.Status, next uint64, err error) {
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
func (s *Service) retired(ctx context.Context, id string) (st explain.Status, err error) {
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
