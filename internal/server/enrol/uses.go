package enrol

import (
	"crypto/subtle"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Uses knows which hosts each token has let in. The hosts' own records are the
// truth, and a join writes one of them and nothing else. As one server writes
// them all, it can count in memory.
type Uses struct {
	mu    sync.Mutex                 // guards all below
	hosts map[string]map[string]*use // by token, then by nkey
	names map[string]fleet.HostID    // whose a name is

	refused map[string]RefusedJoin // by token
}

// use is the part of a registration that Uses needs.
type use struct {
	Host    fleet.HostID
	Name    string
	Revoked time.Time
}

// NewUses counts the uses behind the hosts that have joined, revoked ones included.
func NewUses(hosts []Registration) *Uses {
	u := &Uses{hosts: map[string]map[string]*use{}, names: map[string]fleet.HostID{}, refused: map[string]RefusedJoin{}}
	for _, r := range hosts {
		u.add(r)
	}
	return u
}

func (u *Uses) add(r Registration) {
	if u.hosts[r.Token] == nil {
		u.hosts[r.Token] = map[string]*use{}
	}
	u.hosts[r.Token][r.NKey] = &use{r.Host, r.Name, r.Revoked}
	if r.Revoked.IsZero() {
		u.names[r.Name] = r.Host
	}
}

// Free gives up the name of a host that was revoked: the same machine may join anew.
func (u *Uses) Free(r Registration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if old, ok := u.hosts[r.Token][r.NKey]; ok && old.Host == r.Host {
		old.Revoked = r.Revoked
	}
	if u.names[r.Name] == r.Host {
		delete(u.names, r.Name)
	}
}

// Forget drops a revoked host whose token has expired. A renewing token gets the use back.
func (u *Uses) Forget(r Registration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if delete(u.hosts[r.Token], r.NKey); len(u.hosts[r.Token]) == 0 {
		delete(u.hosts, r.Token)
	}
}

// own is a name that no other host has: a second web1 is web1-2.
func (u *Uses) own(name string) string {
	out := name
	for n := 2; u.names[out] != ""; n++ {
		out = fmt.Sprintf("%s-%d", name, n)
	}
	return out
}

// Hosts lists whom a token has let in, by id, which is the order of their joining.
func (u *Uses) Hosts(token string) []fleet.HostID {
	u.mu.Lock()
	defer u.mu.Unlock()
	ids := []fleet.HostID{}
	for _, r := range u.hosts[token] {
		ids = append(ids, r.Host)
	}
	slices.Sort(ids)
	return ids
}

// redeem takes one use of t for the request's nkey and returns the registration
// to write. The same nkey may come again: its first answer may have been lost.
// host is the id that a new registration gets.
func (u *Uses) redeem(t Token, req wire.JoinRequest, host fleet.HostID, now time.Time) (Registration, error) {
	if err := t.opens(req.Secret); err != nil {
		return Registration{}, err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if first, ok := u.hosts[t.ID][req.NKey]; ok {
		r := t.register(req, first.Host, now) // only stored if the first write failed
		r.Name, r.Revoked = first.Name, first.Revoked
		return r, nil
	}
	if used := len(u.hosts[t.ID]); used >= t.Uses {
		return Registration{}, u.refuse(t, now, problem.RefuseAs(reason.TokenExpired, hintNewToken, "the join token is used up (%d of %d uses)", used, t.Uses))
	}
	if t = u.renewed(t, now); !now.Before(t.Expires) {
		return Registration{}, u.refuse(t, now, problem.RefuseAs(reason.TokenExpired, hintNewToken, "the join token expired at %s (server time: %s)",
			humanize.Time(t.Expires.UTC()), humanize.Time(now.UTC())))
	}
	r := t.register(req, host, now)
	if !r.Agentless() {
		r.Name = u.own(r.Name)
	}
	u.add(r)
	return r, nil
}

// opens refuses a token with another secret, and one that was revoked.
func (t Token) opens(secret string) error {
	if subtle.ConstantTimeCompare([]byte(t.Hash), []byte(hashSecret(secret))) != 1 {
		return problem.RefuseAs(reason.TokenInvalid, "copy the whole token again", "invalid join token: wrong secret")
	}
	if t.Revoked {
		return problem.RefuseAs(reason.TokenExpired, hintNewToken, "the join token was revoked")
	}
	return nil
}
