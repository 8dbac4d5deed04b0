package identity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/refusal"
	"github.com/afloat-project/afloat/internal/server/store"
)

// NewAccess makes a key by which an operator's commands are taken from elsewhere.
func (s *Manager) NewAccess(ctx context.Context, who audit.Actor, a enrol.Access, ttl time.Duration) (wire.Token, enrol.Access, error) {
	a.By, a.Person = who.String(), cmp.Or(a.Person, who.Person, who.Name)
	key, a, err := enrol.NewAccess(s.keys.CA().Hash(), a, ttl, s.clock.Wall())
	if err != nil {
		return key, a, err
	}
	return key, a, s.auditor.Act(ctx, who, "access.create", a.ID, func() (string, error) {
		err := s.store.AddAccess(ctx, a)
		if err == nil {
			s.edge.SetKey(a)
		}
		return fmt.Sprintf("%s, role %s, hosts %s, expires %s", a.Name, a.Role, cmp.Or(a.Select, "all"), a.Expires.Format(time.RFC3339)), err
	})
}

// RevokeAccess makes a key worthless.
func (s *Manager) RevokeAccess(ctx context.Context, who audit.Actor, id string) error {
	id, err := s.KeyID(ctx, id)
	if err != nil {
		return err
	}
	if _, err := fleet.ParseHostID(id); err != nil {
		return refusal.New(reason.NotFound, "run \"afloat access list\" to see the IDs", "cannot revoke key: %q is not a key ID", id)
	}
	return s.auditor.Act(ctx, who, "access.revoke", id, func() (string, error) {
		s.changingKey.Lock()
		defer s.changingKey.Unlock()
		if a, ok := s.edge.Key(id); ok { // whatever the store makes of it, it opens nothing any more
			a.Revoked = true
			s.edge.SetKey(a)
		}
		err := s.store.ChangeAccess(ctx, id, func(a enrol.Access) enrol.Access { a.Revoked = true; return a })
		if errors.Is(err, store.ErrNotFound) {
			return "", refusal.New(reason.NotFound, "run \"afloat access list\" to see the IDs", "cannot revoke key: key %s not found", id)
		}
		return "", err
	})
}

// KeyID takes the name of a key for its id, if one alone that is not revoked has it.
func (s *Manager) KeyID(ctx context.Context, name string) (string, error) {
	all, err := s.store.AllAccess(ctx)
	all = slices.DeleteFunc(all, func(a enrol.Access) bool { return a.Revoked || a.Name != name })
	if len(all) == 1 {
		return all[0].ID, err
	}
	return name, err
}

// AllAccess lists the keys, the newest first.
func (s *Manager) AllAccess(ctx context.Context) ([]enrol.Access, error) {
	all, err := s.store.AllAccess(ctx)
	slices.SortFunc(all, func(a, b enrol.Access) int { return b.Created.Compare(a.Created) })
	return all, err
}

// loadKeys has them at hand: whoever shows one that is none is to cost nothing.
func (s *Manager) loadKeys(ctx context.Context) error {
	all, err := s.store.AllAccess(ctx)
	for _, a := range all {
		s.edge.SetKey(a)
	}
	return err
}

// Opened is what a key lets its holder do.
func (s *Manager) Opened(key wire.Token) (enrol.Access, error) {
	a, ok := s.edge.Key(key.ID)
	if !ok {
		return a, refusal.New(reason.Unauthenticated, enrol.HintNewKey, "unknown API key")
	}
	return a, a.Opens(key.Secret, s.clock.Wall())
}

// TightenAccess subjects a key of an earlier release to today's rules. It cannot be undone.
func (s *Manager) TightenAccess(ctx context.Context, who audit.Actor, id string) error {
	return s.auditor.Act(ctx, who, "access.tighten", id, func() (string, error) {
		s.changingKey.Lock()
		defer s.changingKey.Unlock()
		err := s.store.ChangeAccess(ctx, id, func(a enrol.Access) enrol.Access {
			a.Tightened = true
			return a
		})
		if errors.Is(err, store.ErrNotFound) {
			return "", refusal.New(reason.NotFound, `run "afloat access list" to see the IDs`, "cannot tighten key: key %s not found", id)
		}
		if err != nil {
			return "", err
		}
		if a, known := s.edge.Key(id); known {
			a.Tightened = true
			s.edge.SetKey(a)
		}
		return "", nil
	})
}

// LegacyKeys returns the valid keys that have not been tightened.
func (s *Manager) LegacyKeys(ctx context.Context) (legacy []api.CredentialLife, _ error) {
	all, err := s.AllAccess(ctx)
	for _, k := range all {
		if !k.Tightened && !k.Revoked && k.Expires.After(s.clock.Wall()) {
			legacy = append(legacy, api.CredentialLife{ID: k.ID, Purpose: k.Name, From: k.Created, Until: k.Expires})
		}
	}
	return legacy, err
}
