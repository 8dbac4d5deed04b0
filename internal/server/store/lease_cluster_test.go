package store_test

import (
	"context"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/server/store/natstest"
)

// A takeover and a shutdown both cancel their last renewal. NATS refuses other writes while it replicates that one.
func TestLeaseOutlastsACancelledRenewal(t *testing.T) {
	ctx, s := t.Context(), shared(t, natstest.StartNodes(t, 3).URLs(), true)
	for round := range 20 {
		lease, err := s.Lead(ctx, "a", time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		cancelRenewal := func() {
			short, stop := context.WithTimeout(ctx, 300*time.Microsecond)
			defer stop()
			_ = lease.Renew(short)
		}
		cancelRenewal()
		if err := lease.Announce(ctx, "https://a"); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		cancelRenewal()
		if err := lease.Release(ctx); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		if leader, err := s.Leader(ctx); err != nil || leader.Owner != "" {
			t.Fatalf("round %d: the released lease is held by %q (%v)", round, leader.Owner, err)
		}
	}
}
