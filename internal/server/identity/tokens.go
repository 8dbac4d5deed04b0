package identity

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/refusal"
	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/internal/server/view"
)

// NewToken makes a join token.
func (s *Manager) NewToken(ctx context.Context, who audit.Actor, o enrol.TokenOptions) (wire.Token, enrol.Token, error) {
	o.By = who.String()
	if err := cmp.Or(checkClaims(o.Claims), s.checkShard(o.Labels)); err != nil {
		return wire.Token{}, enrol.Token{}, err
	}
	token, record, err := enrol.NewToken(s.keys.CA().Hash(), o, s.clock.Wall())
	if err != nil {
		return token, record, err
	}
	return token, record, s.auditor.Act(ctx, who, "token.create", record.ID, func() (string, error) {
		return record.Terms(), s.store.AddToken(ctx, record)
	})
}

// Tokens lists every join token, newest first.
func (s *Manager) Tokens(ctx context.Context) ([]api.Token, error) {
	tokens, err := s.store.Tokens(ctx)
	slices.SortFunc(tokens, func(a, b enrol.Token) int { return strings.Compare(b.ID, a.ID) })
	out := make([]api.Token, len(tokens))
	for i, t := range tokens {
		t = s.uses.Renewed(t, s.clock.Wall())
		t.Expires = s.WorksUntil(t.Expires, t.CAHash)
		hosts := s.uses.Hosts(t.ID)
		out[i] = api.Token{ID: t.ID, State: api.TokenState(t.State(len(hosts), s.clock.Wall())), Created: t.Created, Expires: t.Expires, Uses: t.Uses, Renew: t.Renew,
			Mode: api.Mode(t.Mode), Labels: t.Labels, Claims: t.Claims, By: t.By, Hosts: view.HostIDs(hosts), EphemeralSeconds: int64(t.Ephemeral / time.Second)}
	}
	return out, err
}

// RevokeToken makes a token worthless. Hosts that it let in stay.
func (s *Manager) RevokeToken(ctx context.Context, who audit.Actor, id string) error {
	if _, err := fleet.ParseHostID(id); err != nil {
		return refusal.New(reason.NotFound, "run \"afloat token list\" to see the IDs", "cannot revoke token: %q is not a token ID", id)
	}
	return s.auditor.Act(ctx, who, "token.revoke", id, func() (string, error) {
		err := s.store.ChangeToken(ctx, id, func(t enrol.Token) (enrol.Token, error) { t.Revoked = true; return t, nil })
		if errors.Is(err, store.ErrNotFound) {
			return "", refusal.New(reason.NotFound, "run \"afloat token list\" to see the IDs", "cannot revoke token: token %s not found", id)
		}
		return "", err
	})
}
