package server

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/identity"
)

func (s *skipping) renewWithRecord(g *guest) error {
	req := wire.RenewRequest{Version: wire.Version, Host: g.id, NKey: g.nkey, Nonce: s.Nonce().Nonce, Enrollment: &g.reply.Enrollment.Record}
	var err error
	req.Sig, err = g.pair.Sign(wire.RenewBytes(g.id, g.nkey, req.Nonce))
	check(s.t, err)
	_, err = s.Renew(s.t.Context(), req, stranger)
	return err
}

func (s *skipping) wantListed(g *guest, cause string) {
	s.t.Helper()
	refusal := s.renewWithRecord(g)
	all, err := s.UnknownHosts(s.t.Context())
	if refusal == nil || err != nil || len(all) != 1 || all[0].Cause != cause {
		s.t.Fatalf("renewal: %v; unknown hosts: %+v (%v), want one with the cause %s", refusal, all, err, cause)
	}
	s.wantHosts()
}

func TestHostThatAnEarlierReleaseRemovedIsListed(t *testing.T) {
	s := newSkipping(t)
	g := s.join(t, enrol.TokenOptions{Ephemeral: time.Hour})
	check(t, s.ChangeHost(t.Context(), g.id, func(r *enrol.Registration) { r.Revoked = time.Now() }))
	s.wantListed(g, api.UnknownRemoved)
	_, err := s.AdmitHosts(t.Context(), operator, api.AdmitHostsRequest{All: true})
	check(t, err)
	check(t, s.renewWithRecord(g))
	s.wantHosts(g.id)
}

func TestRecordOfAPurgedHostAdmitsNobody(t *testing.T) {
	s := newSkipping(t)
	g := s.join(t, enrol.TokenOptions{Ephemeral: time.Hour})
	_, err := s.RevokeHost(t.Context(), operator, string(g.id), "stolen", true)
	check(t, err)
	s.pass(identity.KeepRemoved + identity.PurgeEvery)
	s.wantListed(g, api.UnknownRecordExpired)
	s.wantSkippedByAdmitAll()
}

func TestHostThatAnEarlierReleaseRevokedIsNotAdmittedWithAll(t *testing.T) {
	s := newSkipping(t)
	g := s.join(t, enrol.TokenOptions{Ephemeral: time.Hour})
	var token string
	check(t, s.ChangeHost(t.Context(), g.id, func(r *enrol.Registration) { r.Revoked, token = time.Now(), r.Token }))
	check(t, s.RevokeToken(t.Context(), operator, token))
	s.wantListed(g, api.UnknownRevoked)
	s.wantSkippedByAdmitAll()
}

func (s *skipping) wantSkippedByAdmitAll() {
	s.t.Helper()
	done, err := s.AdmitHosts(s.t.Context(), operator, api.AdmitHostsRequest{All: true})
	if err != nil || len(done.Hosts) > 0 || len(done.Skipped) != 1 {
		s.t.Errorf("admit all: %+v, %v", done, err)
	}
	s.wantHosts()
}

func TestReturnedHostIsNotPurged(t *testing.T) {
	s := newSkipping(t)
	g := s.join(t, enrol.TokenOptions{Ephemeral: time.Hour})
	s.pass(2 * time.Hour)
	s.wantHosts()
	check(t, s.renewWithRecord(g))
	s.pass(time.Minute) // it has the time to connect
	s.pass(identity.KeepRemoved+identity.PurgeEvery, g.id)
	s.pass(contact.ReconnectWithin+time.Second, g.id)
	if _, err := s.store.Host(t.Context(), g.id); err != nil {
		t.Error(err)
	}
	s.wantHosts(g.id)
}
