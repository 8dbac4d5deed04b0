package store

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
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
