package identity

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/doctor"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

const (
	// lifetimesFor is how long status and metrics reuse the lists of tokens and keys.
	lifetimesFor = time.Minute
	// lifetimesLimit bounds reading them, because status must answer while the store hangs.
	lifetimesLimit = 2 * time.Second
)

// lifetimes caches the lists of tokens and keys.
type lifetimes struct {
	mu           sync.Mutex // held while the store is read; guards the rest
	tokens, keys []api.CredentialLife
	read         time.Time
	failed       bool
}

func tokenLife(t enrol.Token) api.CredentialLife {
	purpose := strings.TrimSuffix("mode "+string(t.Mode)+", "+t.Labels.String(), ", ")
	return api.CredentialLife{ID: t.ID, Purpose: purpose, From: t.Created, Until: t.Expires}
}

func keyLife(a enrol.Access) api.CredentialLife {
	return api.CredentialLife{ID: a.ID, Purpose: a.Name, From: a.Created, Until: a.Expires}
}

// WorksUntil returns when a token or key stops working: at its expiry, or when the CA that it pins was retired.
func (s *Manager) WorksUntil(expires time.Time, caHash string) time.Time {
	if g := s.keys.Keys().Pinned(caHash); g != nil && !g.Active() && g.Retired.Before(expires) {
		return g.Retired
	}
	return expires
}

func (s *Manager) withCutOff(life api.CredentialLife, caHash string) api.CredentialLife {
	until := s.WorksUntil(life.Until, caHash)
	life.Until, life.CutOff = until, until.Before(life.Until)
	return life
}

// forgetLifetimes makes the next status read the tokens and keys again.
func (s *Manager) forgetLifetimes() {
	s.lifetimes.mu.Lock()
	defer s.lifetimes.mu.Unlock()
	s.lifetimes.read = time.Time{}
}

// Credentials returns the join tokens and API keys that are valid, or expired in the last month.
// It leaves out tokens that renew themselves, unless they are cut off.
func (s *Manager) Credentials(ctx context.Context) (tokens, keys []api.CredentialLife, err error) {
	now := s.clock.Wall()
	recent := now.AddDate(0, -1, 0)
	allTokens, tokensErr := s.store.Tokens(ctx)
	for _, t := range allTokens {
		usable := !t.Revoked && len(s.uses.Hosts(t.ID)) < t.Uses
		life := s.withCutOff(tokenLife(s.uses.Renewed(t, now)), t.CAHash)
		if usable && (!t.Renew || life.CutOff) && life.Until.After(recent) {
			tokens = append(tokens, life)
		}
	}
	allKeys, keysErr := s.store.AllAccess(ctx)
	for _, a := range allKeys {
		if life := s.withCutOff(keyLife(a), a.CAHash); !a.Revoked && life.Until.After(recent) {
			keys = append(keys, life)
		}
	}
	return tokens, keys, errors.Join(tokensErr, keysErr)
}

// CertificateLives returns the validity of the oldest CA in use, and that of the operator's own certificate, if any.
func (s *Manager) CertificateLives() (authority, file api.Validity) {
	ca := s.keys.Keys().Active()[0].Cert
	if files := s.edge.Public().Certificate; files != nil {
		leaf := files.Current(s.log).Leaf
		file = api.Validity{From: leaf.NotBefore, Until: leaf.NotAfter}
	}
	return api.Validity{From: ca.NotBefore, Until: ca.NotAfter}, file
}

// Expiries returns the credentials that an administrator must replace some day. While the store
// fails, it uses the tokens and keys that it read last.
func (s *Manager) Expiries(ctx context.Context) []doctor.Expiry {
	c := &s.lifetimes
	c.mu.Lock()
	defer c.mu.Unlock()
	expiries := func() []doctor.Expiry {
		v := api.Diagnostics{Tokens: c.tokens, Keys: c.keys}
		v.Authority, v.FileCertificate = s.CertificateLives()
		return doctor.Expiries(v, s.clock.Wall())
	}
	all := expiries()
	mayBeReplaced := !c.failed && slices.ContainsFunc(all, func(e doctor.Expiry) bool { return e.Due })
	if time.Since(c.read) < lifetimesFor && !mayBeReplaced {
		return all
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lifetimesLimit)
	defer cancel()
	tokens, keys, err := s.Credentials(ctx)
	c.read, c.failed = time.Now(), err != nil
	if err != nil {
		s.log.Warn("cannot check the expiry of tokens and keys", "err", err)
		return all
	}
	c.tokens, c.keys = tokens, keys
	return expiries()
}
