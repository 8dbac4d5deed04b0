package store

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// electingBucket is empty, and drops requests for a watch until its election ends.
type electingBucket struct {
	jetstream.KeyValue
	ends time.Time
}

func (electingBucket) Bucket() string { return "ELECTING" }

func (b electingBucket) WatchAll(context.Context, ...jetstream.WatchOpt) (jetstream.KeyWatcher, error) {
	if time.Now().Before(b.ends) {
		return nil, context.DeadlineExceeded
	}
	w := make(scriptedWatcher, 1)
	w <- nil
	return w, nil
}

func TestFollowWaitsForAnElection(t *testing.T) {
	settled := errors.New("settled")
	for election, want := range map[time.Duration]error{15 * time.Second: settled, time.Hour: context.DeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			kv := electingBucket{ends: time.Now().Add(election)}
			if err := follow(t.Context(), kv, func(int) {}, func() error { return settled }); !errors.Is(err, want) {
				t.Errorf("with an election of %s: got %v, want %v", election, err, want)
			}
		})
	}
}
