package store

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/base/polltest"
)

// overtaken stores a copy of each message first, like an earlier write that a slow disk has delayed.
type overtaken struct{ jetstream.JetStream }

func (o overtaken) PublishMsg(ctx context.Context, m *nats.Msg, opts ...jetstream.PublishOpt) (*jetstream.PubAck, error) {
	if _, err := o.Publish(ctx, m.Subject, m.Data); err != nil {
		return nil, err
	}
	return o.JetStream.PublishMsg(ctx, m, opts...)
}

func TestOwnLateRenewalIsNoRival(t *testing.T) {
	s := newRig(t, t.TempDir()).store
	lease, err := s.Lead(t.Context(), "only", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	direct := s.js
	s.js = overtaken{direct}
	if err := lease.Recover(t.Context()); !errors.Is(err, ErrUnknown) || errors.Is(err, ErrConflict) {
		t.Errorf("got %v, want an unknown outcome", err)
	}
	s.js = direct
	if err := lease.Recover(t.Context()); err != nil {
		t.Errorf("the next recovery failed: %v", err)
	}
}

// interrupted calls before each time that the lease is read.
type interrupted struct {
	jetstream.Stream
	before func()
}

func (i interrupted) GetLastMsgForSubject(ctx context.Context, subject string) (*jetstream.RawStreamMsg, error) {
	if subject == leaseSubject {
		i.before()
	}
	return i.Stream.GetLastMsgForSubject(ctx, subject)
}

func TestRecoveryNoticesARivalThatHasLeft(t *testing.T) {
	ctx, conn := t.Context(), newRig(t, t.TempDir()).store.js.Conn()
	open := func() *Store {
		s, err := Open(ctx, conn, Options{Shared: true, Replicas: 1})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	first, rival := open(), open()
	lease, err := first.Lead(ctx, "first", time.Second)
	if err != nil {
		t.Fatal(err)
	}
	polltest.Until(t, "the lease to expire", func() bool {
		_, held, err := rival.holder(ctx)
		return err == nil && held.Owner == ""
	})
	first.lead = interrupted{first.lead, func() {
		taken, err := rival.Lead(ctx, "rival", time.Minute)
		if err == nil {
			err = taken.Release(ctx)
		}
		if err != nil {
			t.Fatal(err)
		}
	}}
	if err := lease.Recover(ctx); !errors.Is(err, ErrConflict) {
		t.Errorf("got %v, want a conflict", err)
	}
}

// leadAndLoseAnAnswer returns a lease that has not heard that its last renewal was stored.
func leadAndLoseAnAnswer(t *testing.T, s *Store) *Lease {
	t.Helper()
	lease, err := s.Lead(t.Context(), "only", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	known := lease.seq
	if err := lease.Renew(t.Context()); err != nil {
		t.Fatal(err)
	}
	lease.seq = known
	return lease
}

func TestReleaseSurvivesALostAnswer(t *testing.T) {
	ctx, s := t.Context(), newRig(t, t.TempDir()).store
	deposed, lease := leadAndLoseAnAnswer(t, s), leadAndLoseAnAnswer(t, s)
	for _, step := range []struct {
		lease *Lease
		owner string
	}{{deposed, "only"}, {lease, ""}} {
		if err := step.lease.Release(ctx); err != nil {
			t.Fatal(err)
		}
		if got, err := s.Leader(ctx); err != nil || got.Owner != step.owner {
			t.Errorf("after term %d has let go, the owner is %q (%v), want %q", step.lease.Term(), got.Owner, err, step.owner)
		}
	}
}

func TestAnnouncingSurvivesALostAnswer(t *testing.T) {
	ctx, s := t.Context(), newRig(t, t.TempDir()).store
	lease := leadAndLoseAnAnswer(t, s)
	if err := lease.Announce(ctx, "https://only"); err != nil {
		t.Fatal(err)
	}
	want := Leader{Owner: "only", URL: "https://only", Term: lease.Term()}
	if got, err := s.Leader(ctx); err != nil || got != want {
		t.Errorf("got %+v (%v), want %+v", got, err, want)
	}

	if _, err := s.Lead(ctx, "only", time.Minute); err != nil {
		t.Fatal(err)
	}
	if err := lease.Announce(ctx, "https://deposed"); !errors.Is(err, ErrConflict) {
		t.Errorf("a deposed leader got %v, want a conflict", err)
	}
}
