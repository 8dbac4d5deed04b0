package store

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// logOf returns a log with n entries.
func logOf(t *testing.T, n uint64) *Log {
	t.Helper()
	l := newRig(t, t.TempDir()).store.Events
	for i := range n {
		if _, err := l.Append(t.Context(), i, []byte("entry")); err != nil {
			t.Fatal(err)
		}
	}
	return l
}

// A server that shuts down waits for its replays, also when the store has failed meanwhile.
func TestReplayEndsWithItsContext(t *testing.T) {
	l := logOf(t, replayBatch+1)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		ended <- l.Replay(ctx, 0, func(seq uint64, _ []byte) error {
			if seq == replayBatch {
				l.js.Conn().Close()
				time.AfterFunc(replayPause, cancel)
			}
			return nil
		})
	}()
	select {
	case err := <-ended:
		if !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want the cancellation", err)
		}
	case <-time.After(time.Minute):
		t.Fatal("the replay ignores its context")
	}
}

// flakyConsumers refuses every second consumer.
type flakyConsumers struct {
	jetstream.Stream
	asked int
}

func (f *flakyConsumers) CreateOrUpdateConsumer(ctx context.Context, cfg jetstream.ConsumerConfig) (jetstream.Consumer, error) {
	if f.asked++; f.asked%2 == 0 {
		return nil, context.DeadlineExceeded
	}
	return f.Stream.CreateOrUpdateConsumer(ctx, cfg)
}

// A cluster can place a consumer on a node that has just failed.
func TestReplayGoesOnAfterAFailedConsumer(t *testing.T) {
	const entries = 2*replayBatch + 1
	l := logOf(t, entries)
	flaky := &flakyConsumers{Stream: l.stream}
	l.stream = flaky
	var came uint64
	err := l.Replay(t.Context(), 0, func(seq uint64, _ []byte) error {
		if came++; seq != came {
			t.Errorf("got entry %d, want %d", seq, came)
		}
		return nil
	})
	if err != nil || came != entries || flaky.asked != 5 {
		t.Errorf("got %d of %d entries after %d requests for a consumer, want 5: %v", came, entries, flaky.asked, err)
	}
}
