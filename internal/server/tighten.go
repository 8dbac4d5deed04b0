package server

import (
	"context"
	"errors"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
)

// TightenAccess subjects a key of an earlier release to today's rules. It cannot be undone.
func (s *Server) TightenAccess(ctx context.Context, who audit.Actor, id string) error {
	return s.act(ctx, who, "access.tighten", id, func() (string, error) {
		s.changingKey.Lock()
		defer s.changingKey.Unlock()
		err := s.store.ChangeAccess(ctx, id, func(a enrol.Access) enrol.Access {
			a.Tightened = true
			return a
		})
		if errors.Is(err, store.ErrNotFound) {
			return "", refuse(reason.NotFound, `run "afloat access list" to see the IDs`, "cannot tighten key: key %s not found", id)
		}
		if err != nil {
			return "", err
		}
		if a, known := s.Key(id); known {
			a.Tightened = true
			s.SetKey(a)
		}
		return "", nil
	})
}

// LegacyKeys returns the valid keys that have not been tightened.
func (s *Server) LegacyKeys(ctx context.Context) (legacy []api.CredentialLife, _ error) {
	all, err := s.AllAccess(ctx)
	for _, k := range all {
		if !k.Tightened && !k.Revoked && k.Expires.After(s.clock.Wall()) {
			legacy = append(legacy, api.CredentialLife{ID: k.ID, Purpose: k.Name, From: k.Created, Until: k.Expires})
		}
	}
	return legacy, err
}

type legacyKey struct{}

// WithLegacyRights returns the context of a request by a key or socket user that has not been tightened. Its
// reverts, acceptances and wave approvals need no second person.
func WithLegacyRights(ctx context.Context) context.Context {
	return context.WithValue(ctx, legacyKey{}, true)
}

func hasLegacyRights(ctx context.Context) bool { return ctx.Value(legacyKey{}) != nil }
