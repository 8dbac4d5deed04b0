package server

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/identity"
	"github.com/afloat-project/afloat/internal/server/store"
)

// skipping is a server whose clock a test can move forward.
type skipping struct {
	*running
	t       *testing.T
	dir     string
	skipped atomic.Int64
}

func newSkipping(t *testing.T) *skipping {
	s := &skipping{t: t, dir: t.TempDir()}
	s.restart()
	return s
}

func (s *skipping) restart() {
	if s.running != nil {
		polltest.Until(s.t, "stored reports", func() bool {
			n, err := ask(s.t.Context(), s.Server, func(o *owner) (int, error) { return o.hosts.Unsaved(), nil })
			return err == nil && n == 0
		})
		_, err := s.store.Reports(s.t.Context()) // on the same connection, so after the writes
		check(s.t, err)
		s.stop()
	}
	machine := clock.New()
	s.running = start(s.t, s.dir, func(c *Config) {
		c.clock = &clock.Clock{Boot: "boot", Wall: func() time.Time { return time.Now().Add(time.Duration(s.skipped.Load())) },
			Up: func() time.Duration { return machine.Up() + time.Duration(s.skipped.Load()) }}
	})
}

// pass lets time go by in which only some hosts are online.
func (s *skipping) pass(d time.Duration, online ...fleet.HostID) {
	_, err := s.Step(s.t.Context(), func(l Link) {
		s.skipped.Add(int64(d))
		for _, id := range online {
			l.o.hosts.NoteSeen(l.o.hosts.Host(id), s.clock.Now())
			l.o.view.Vouch(id, s.clock.Now())
		}
	}, func(Link) {})
	check(s.t, errors.Join(err, s.SweepHosts(s.t.Context())))
}

func (s *skipping) add(o enrol.TokenOptions) fleet.HostID {
	g := s.join(s.t, o)
	g.say(s.t, nil)
	return g.id
}

func (s *skipping) wantHosts(want ...fleet.HostID) {
	s.t.Helper()
	got, err := ask(s.t.Context(), s.Server, func(o *owner) ([]fleet.HostID, error) { return o.view.Hosts(), nil })
	if slices.Sort(want); err != nil || !slices.Equal(got, want) {
		s.t.Fatalf("hosts %v, want %v (%v)", got, want, err)
	}
}

func TestEphemeralHostIsRemoved(t *testing.T) {
	s := newSkipping(t)
	steady, dead, brief := s.add(enrol.TokenOptions{}), s.add(enrol.TokenOptions{}), s.add(enrol.TokenOptions{Ephemeral: time.Hour})
	s.pass(40*time.Minute, steady)
	if f, err := s.Census(t.Context()); err != nil || f.Fleet.Silent != 1 {
		t.Errorf("%d hosts are listed as offline, want only the permanent one (%v)", f.Fleet.Silent, err)
	}
	s.restart()
	s.pass(10*time.Minute, steady)
	s.wantHosts(steady, dead, brief)
	s.pass(20 * time.Minute) // no host is online, so the server may be cut off
	s.wantHosts(steady, dead, brief)
	s.pass(time.Minute, steady)
	s.wantHosts(steady, dead)
	s.trail(t, "host.remove", func(r audit.Record) bool { return r.Target == string(brief) })

	s.pass(identity.KeepRemoved+identity.PurgeEvery, steady)
	s.restart()
	reports, err := s.store.Reports(t.Context())
	if _, gone := s.store.Host(t.Context(), brief); !errors.Is(gone, store.ErrNotFound) || err != nil || len(reports) != 2 || len(s.store.Mended) > 0 {
		t.Errorf("after the purge: %v, %d reports (%v), mended %v", gone, len(reports), err, s.store.Mended)
	}
}

func TestEphemeralHostMayReconnectAfterAnOutageOfTheServer(t *testing.T) {
	s := newSkipping(t)
	brief := s.add(enrol.TokenOptions{Ephemeral: time.Hour})
	s.pass(10 * time.Minute)
	s.skipped.Add(int64(24 * time.Hour))
	s.restart()
	s.pass(time.Minute)
	s.wantHosts(brief)
	s.pass(contact.ReconnectWithin)
	s.wantHosts()
}

func TestRevokeSelected(t *testing.T) {
	s := newSkipping(t)
	test := enrol.TokenOptions{Labels: fleet.Labels{"env": "test"}}
	up, old, recent, other := s.add(test), s.add(test), s.add(test), s.add(enrol.TokenOptions{})
	s.pass(48*time.Hour, up, recent)
	s.restart()
	s.pass(time.Hour, up)
	sel, err := fleet.ParseSelector("env=test")
	check(t, err)
	_, err = s.RevokeSelected(t.Context(), operator, sel, api.RevokeHostRequest{})
	if refused, ok := errors.AsType[*RefusedError](err); !ok || refused.Code != reason.InvalidState {
		t.Errorf("with an online host: %v", err)
	}
	for _, dryRun := range []bool{true, false} {
		s.wantHosts(up, old, recent, other)
		done, err := s.RevokeSelected(t.Context(), operator, sel, api.RevokeHostRequest{OfflineSeconds: 86400, DryRun: dryRun})
		if err != nil || len(done.Selected) != 1 || done.Selected[0].ID != string(old) {
			t.Fatalf("%+v, %v", done, err)
		}
	}
	s.wantHosts(up, recent, other)
	_, err = s.RevokeSelected(t.Context(), operator, sel, api.RevokeHostRequest{Online: true})
	check(t, err)
	s.wantHosts(other)
}
