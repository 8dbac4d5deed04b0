package identity

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/store"
)

// RevokeHost takes a host's identity away and drops its connection. The token
// that let it in is revoked too, or the same machine could come back under
// another name: unless keepToken says otherwise. It returns that token's id, ""
// when nothing could be done with it any more.
func (s *Manager) RevokeHost(ctx context.Context, who audit.Actor, name, reason string, keepToken bool) (token string, err error) {
	err = s.auditor.Act(ctx, who, "host.revoke", name, func() (string, error) {
		reg, err := s.findRevocable(ctx, name)
		if err != nil {
			return "", err
		}
		by := enrol.ByOperator
		if who.Kind == audit.ActorServer {
			by = enrol.ByServer
		}
		reg, connected, err := s.revokeForGood(ctx, reg, by)
		if err == nil && connected {
			err = s.shutOut(ctx)
		}
		// The token of a host without an agent is that of its whole group, which would never reboot again.
		if err != nil || keepToken || reg.Agentless() || reg.Token == "" {
			return reason, err
		}
		token, err = s.revokeTokenOf(ctx, who, reg)
		return reason, err
	})
	return token, err
}

// markRevoked stores that a host is revoked. The caller then calls shutOut.
func (s *Manager) markRevoked(ctx context.Context, id fleet.HostID, by enrol.Revoker) (reg enrol.Registration, err error) {
	err = s.ChangeHost(ctx, id, func(r *enrol.Registration) {
		r.Revoke(by, s.clock.Wall().UTC())
		reg = *r
	})
	if err == nil {
		s.brake.Forget(id)
		s.unknown.Drop(id)
	}
	return reg, err
}

// RevokeHosts revokes a host, and with sameToken all that its token let in: one
// machine may have joined under several names.
func (s *Manager) RevokeHosts(ctx context.Context, who audit.Actor, name, reason string, keepToken, sameToken bool) (done api.RevokeHostResult, err error) {
	found, _ := s.findRevocable(ctx, name) // RevokeHost says what is wrong with the name, and audits it
	first := found.Host
	done.Host = string(first)
	if done.Token, err = s.RevokeHost(ctx, who, name, reason, keepToken); err != nil {
		return done, err
	}
	if done.Left, err = s.sameToken(ctx, first); err != nil || !sameToken {
		return done, err
	}
	for len(done.Left) > 0 {
		id := done.Left[0]
		if _, err = s.RevokeHost(ctx, who, id, reason, keepToken); err != nil {
			return done, err
		}
		done.Also, done.Left = append(done.Also, id), done.Left[1:]
	}
	return done, nil
}

// sameToken lists the hosts that came in by the token of id, and are enrolled or may return.
func (s *Manager) sameToken(ctx context.Context, id fleet.HostID) ([]string, error) {
	token, err := loop.Look(ctx, s.loop.Reader, func(f *loop.Fleet) (string, error) {
		return cmp.Or(f.Hosts.Host(id), &contact.Host{}).Registration().Token, nil
	})
	if token == "" {
		return nil, err
	}
	var ids []string
	err = s.loop.WalkRegistered(ctx, func(h *contact.Host) {
		if h.Registration().Token == token && (h.Enrolled() || h.Registration().MayReturn()) {
			ids = append(ids, string(h.ID()))
		}
	})
	slices.Sort(ids)
	return ids, err
}

// revokeTokenOf revokes the token that let a host in if it still lets others in.
func (s *Manager) revokeTokenOf(ctx context.Context, who audit.Actor, reg enrol.Registration) (string, error) {
	t, err := s.store.Token(ctx, reg.Token)
	if errors.Is(err, store.ErrNotFound) || err == nil && (!t.Renew || t.Revoked) && t.State(len(s.uses.Hosts(t.ID)), s.clock.Wall()) != enrol.Valid {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return t.ID, s.RevokeToken(ctx, who, t.ID)
}
