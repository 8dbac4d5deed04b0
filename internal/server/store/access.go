package store

import (
	"context"

	"github.com/afloat-project/afloat/internal/server/enrol"
)

// AddAccess records a new key for operators elsewhere.
func (s *Store) AddAccess(ctx context.Context, a enrol.Access) error {
	return create(ctx, s.access, a.ID, a)
}

// Access is one of them.
func (s *Store) Access(ctx context.Context, id string) (enrol.Access, error) {
	a, _, err := get[enrol.Access](ctx, s.access, id)
	return a, err
}

// ChangeAccess replaces one by compare and swap.
func (s *Store) ChangeAccess(ctx context.Context, id string, fn func(enrol.Access) enrol.Access) error {
	return update(ctx, s.access, id, func(old enrol.Access) (enrol.Access, error) { return fn(old), nil })
}

// AllAccess lists them, ended ones included.
func (s *Store) AllAccess(ctx context.Context) ([]enrol.Access, error) {
	return list[enrol.Access](ctx, s.access)
}
