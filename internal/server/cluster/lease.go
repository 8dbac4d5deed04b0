package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/server/store"
)

const (
	leaseTTL = 15 * time.Second
	// sharedTTL is short, for another server takes over when it is over.
	sharedTTL = 5 * time.Second
)

// renewable is the part of a store.Lease that keeps it.
type renewable interface {
	TTL() time.Duration
	Renew(context.Context) error
	Recover(context.Context) error
}

// renew extends the lease, also after an expiry, or after a renewal that was stored after its timeout.
func renew(ctx context.Context, lease renewable) error {
	if err := lease.Renew(ctx); !errors.Is(err, store.ErrConflict) {
		return err
	}
	return lease.Recover(ctx)
}

// KeepLease renews the lease until ctx ends. It gives up, and thereby ends the
// server, when another server leads or the store has not taken it for too long.
func (b *Base) KeepLease(ctx context.Context, lease renewable) error {
	tick := time.NewTicker(lease.TTL() / 3)
	defer tick.Stop()
	renewed := time.Now()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		err := renew(ctx, lease)
		_, held := errors.AsType[*store.HeldError](err)
		anotherLeads := held || errors.Is(err, store.ErrConflict)
		switch {
		case err == nil:
			renewed = time.Now()
		case anotherLeads:
			return fmt.Errorf("lost the leader lease: %w", err)
		case b.Dir.Hangs():
			renewed = time.Now()
			b.log.Error("the disk is not responding; hosts stay connected, but rollouts make no progress", "err", err)
		case b.NATS.StoreFault() != nil: // the server reopens the store once the disk has room
			renewed = time.Now()
		case time.Since(renewed) > GiveUp: // before that hosts are answered, and the epoch guards what they are told
			return fmt.Errorf("lost the leader lease: not renewed for %s: %w", humanize.Duration(GiveUp), err)
		default:
			b.log.Warn("cannot renew the leader lease; retrying", "err", err)
		}
	}
}

// GiveUp is how long writes to the store may fail for an unknown cause before the server exits.
const GiveUp = time.Minute

// keeping renews the lease while the state is rebuilt, which takes long for a large fleet.
func keeping(ctx context.Context, lease renewable, do func(context.Context) error) error {
	ctx, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	wg.Go(func() {
		for task.Sleep(ctx, lease.TTL()/3) {
			_ = renew(ctx, lease) // if it is lost, the first entry of this epoch says so
		}
	})
	return do(ctx)
}
