package enrol

import (
	"cmp"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Revoker is who or what has ended a host's enrollment. The values are stored.
type Revoker string

// The values of Revoker. Earlier releases stored none.
const (
	ByOperator Revoker = "operator"
	ByServer   Revoker = "server"  // another machine has replaced it
	ByTimeout  Revoker = "timeout" // it is ephemeral, and was offline for too long
)

// RecordLife is how long an enrollment record admits its host. The registration of a revoked host is
// kept for longer, so a valid record without a registration means that the server has lost data.
const RecordLife = MaxTTL

// TimedOut reports whether the server has removed the host because it was offline.
func (r Registration) TimedOut() bool { return !r.Revoked.IsZero() && r.RevokedBy == ByTimeout }

// MayReturn reports whether the host is removed, but not known to be revoked for good. Earlier
// releases did not record why an ephemeral host was removed.
func (r Registration) MayReturn() bool {
	return r.TimedOut() || !r.Revoked.IsZero() && r.RevokedBy == "" && r.Ephemeral > 0
}

// RevokedForGood reports whether the host is removed, and cannot return.
func (r Registration) RevokedForGood() bool { return !r.Revoked.IsZero() && !r.MayReturn() }

// Revoke ends the enrollment. Only a revocation for good replaces an earlier timeout.
func (r *Registration) Revoke(by Revoker, now time.Time) {
	switch {
	case r.Revoked.IsZero():
		r.Revoked, r.RevokedBy = now, by
	case r.MayReturn() && by != ByTimeout:
		r.RevokedBy = by
	}
}

// Record returns what the host keeps of its registration.
func (r Registration) Record(issued time.Time) wire.EnrollmentRecord {
	return wire.EnrollmentRecord{Host: r.Host, NKey: r.NKey, Name: r.Name, Labels: r.Labels, Mode: r.Mode, Token: r.Token,
		Joined: r.Joined, Ephemeral: r.Ephemeral, Issued: issued}
}

// FromRecord is the inverse of Registration.Record.
func FromRecord(r wire.EnrollmentRecord) Registration {
	return Registration{Host: r.Host, NKey: r.NKey, Name: r.Name, Labels: r.Labels, Mode: r.Mode, Token: r.Token, Joined: r.Joined, Ephemeral: r.Ephemeral}
}

// ClaimedName returns the name that a host claims if it is valid, and otherwise its ID.
func ClaimedName(name string, id fleet.HostID) string {
	if len(name) > maxName || !namable(name) {
		return string(id)
	}
	return cmp.Or(name, string(id))
}

// Readmit returns the registration of a host that comes back, and counts it for its token. The
// host is renamed if another one has taken its name.
func (u *Uses) Readmit(r Registration) Registration {
	u.mu.Lock()
	defer u.mu.Unlock()
	r.Revoked, r.RevokedBy = time.Time{}, ""
	if u.names[r.Name] != r.Host {
		r.Name = u.own(r.Name)
	}
	u.add(r)
	return r
}

// EmptySince returns when the last host of a token was removed, or the zero time while it has one.
func (u *Uses) EmptySince(token string) (since time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, r := range u.hosts[token] {
		if r.Revoked.IsZero() {
			return time.Time{}
		}
		if r.Revoked.After(since) {
			since = r.Revoked
		}
	}
	return since
}
