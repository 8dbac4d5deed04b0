package identity

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// repeatRevocations revokes what the restore was told of. It runs before the hosts are loaded, and so
// before any can connect. A start that is interrupted repeats the rest.
func (s *Manager) repeatRevocations(ctx context.Context) error {
	mark, err := s.dir.Restored()
	if err != nil {
		return err
	}
	for _, h := range mark.Revoke.Hosts {
		if err := s.revokeRestored(ctx, h); err != nil {
			return err
		}
	}
	for _, id := range mark.Revoke.Tokens {
		if err := s.RevokeToken(ctx, audit.ServerActor(), id); err != nil {
			return err
		}
	}
	return nil
}

// revokeRestored is revokeForGood before the event loop runs.
func (s *Manager) revokeRestored(ctx context.Context, h enrol.Registration) error {
	if stored, err := s.store.Host(ctx, h.Host); err == nil && stored.RevokedForGood() {
		return nil
	}
	// The time is now, because NATS refuses only the credentials that were issued before it.
	h.Revoked, h.RevokedBy = s.clock.Wall().UTC(), cmp.Or(h.RevokedBy, enrol.ByOperator)
	return s.auditor.Act(ctx, audit.ServerActor(), "host.revoke", string(h.Host), func() (string, error) {
		if _, err := s.store.AddHost(ctx, h); err != nil {
			return "", err
		}
		return "the restore repeated a revocation that its backup lacks", s.store.ChangeHost(ctx, h.Host, func(r enrol.Registration) (enrol.Registration, error) {
			r.Revoke(h.RevokedBy, h.Revoked)
			return r, nil
		})
	})
}

// RevokeCredentials revokes the API keys and join tokens that were created before a time.
func (s *Manager) RevokeCredentials(ctx context.Context, before time.Time) error {
	keys, keysErr := s.store.AllAccess(ctx)
	tokens, tokensErr := s.store.Tokens(ctx)
	err := errors.Join(keysErr, tokensErr)
	for _, k := range keys {
		if err == nil && !k.Revoked && k.Created.Before(before) {
			err = s.RevokeAccess(ctx, audit.ServerActor(), k.ID)
		}
	}
	for _, t := range tokens { // FleetLock hosts keep using a token that has expired
		if err == nil && !t.Revoked && t.Created.Before(before) {
			err = s.RevokeToken(ctx, audit.ServerActor(), t.ID)
		}
	}
	return err
}
