package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/store"
)

// refusedLease is a lease whose renewals conflict. Its first recovery fails, and the second one stops the server.
type refusedLease struct {
	failure error
	failed  bool
	stop    context.CancelFunc
}

func (*refusedLease) TTL() time.Duration          { return 3 * time.Millisecond }
func (*refusedLease) Renew(context.Context) error { return store.ErrConflict }

func (l *refusedLease) Recover(context.Context) error {
	if !l.failed {
		l.failed = true
		return l.failure
	}
	l.stop()
	return nil
}

// On a slow disk, a renewal is stored after its timeout, so the next one conflicts with it.
func TestLeaseIsLostOnlyToAnotherServer(t *testing.T) {
	config := edge.Config{NATSListen: "127.0.0.1:0", Advertise: []string{"127.0.0.1"}, Log: slog.New(slog.DiscardHandler)}
	s, _, err := OpenStandalone(t.Context(), Config{Dir: t.TempDir() + "/state", Config: config})
	if err != nil {
		t.Fatal(err)
	}
	defer s.End()
	for name, c := range map[string]struct {
		failure error
		lost    bool
	}{
		"a write times out": {fmt.Errorf("%w: %w", store.ErrUnknown, context.DeadlineExceeded), false},
		"a read times out":  {context.DeadlineExceeded, false},
		"a later epoch":     {fmt.Errorf("another leader has started epoch 2: %w", store.ErrConflict), true},
		"another owner":     {&store.HeldError{Leader: store.Leader{Owner: "other"}}, true},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			err := s.KeepLease(ctx, &refusedLease{failure: c.failure, stop: stop})
			if c.lost && !errors.Is(err, c.failure) {
				t.Errorf("got %v, want the cause %q", err, c.failure)
			}
			if !c.lost && err != nil {
				t.Errorf("the server ended: %v", err)
			}
		})
	}
}

func TestTakeoverRecoversItsLease(t *testing.T) {
	recovered, stop := context.WithCancel(t.Context())
	defer stop()
	err := keeping(t.Context(), &refusedLease{failure: store.ErrUnknown, stop: stop}, func(context.Context) error {
		select {
		case <-recovered.Done():
			return nil
		case <-time.After(10 * time.Second):
			return errors.New("the lease was left to expire")
		}
	})
	if err != nil {
		t.Error(err)
	}
}
