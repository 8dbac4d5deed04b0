package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/base/wait"
)

// replayBatch is how many entries are asked for at a time.
const replayBatch = 256

// Replay calls each for every entry after sequence `after`, in order, up to
// the entry that is the newest when it begins. A gap is an error: an
// incomplete history must not be acted on.
func (l *Log) Replay(ctx context.Context, after uint64, each func(seq uint64, data []byte) error) error {
	info, err := l.stream.Info(ctx)
	if err != nil {
		return fmt.Errorf("replay log: %w", err)
	}
	last := info.State.LastSeq
	if after < last && info.State.FirstSeq > after+1 {
		return fmt.Errorf("replay log after entry %d: the log starts at %d: %w", after, info.State.FirstSeq, ErrLost)
	}
	if after > last {
		return fmt.Errorf("replay log after %d: it ends at %d: its tail is lost: %w", after, last, ErrLost)
	}
	if after == last {
		return nil
	}
	for next, failed := after+1, 0; next <= last; {
		n, err := l.replayPart(ctx, next, min(replayBatch, last-next+1), each)
		if n > 0 {
			failed = 0
		}
		// No responders means that the cluster is choosing who answers.
		again := errors.Is(err, nats.ErrNoResponders) || errors.Is(err, errNoConsumer) && next > after+1
		switch {
		case again && failed < replayTries:
			failed++
			err = wait.Sleep(ctx, replayPause)
		case err == nil && n == 0:
			err = fmt.Errorf("entry %d of %d did not arrive: %w", next, last, ErrLost)
		}
		if err != nil {
			return fmt.Errorf("replay log: %w", err)
		}
		next += n
	}
	return nil
}

const (
	replayTries = 50
	replayPause = 200 * time.Millisecond
)

// errNoConsumer is retried once a replay has begun, so that the loss of a node does not restart a long one.
var errNoConsumer = errors.New("cannot create a consumer")

// replayPart replays up to limit entries from next on, and returns how many came.
// It does not use the client's ordered consumer, whose Fetch retries forever and ignores ctx.
func (l *Log) replayPart(ctx context.Context, next, limit uint64, each func(uint64, []byte) error) (uint64, error) {
	consumer, err := l.stream.CreateOrUpdateConsumer(ctx, jetstream.ConsumerConfig{
		DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: next,
		AckPolicy: jetstream.AckNonePolicy, Replicas: 1, MemoryStorage: true, InactiveThreshold: opLimit,
	})
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errNoConsumer, err)
	}
	defer func() {
		go func() { _ = l.stream.DeleteConsumer(ctx, consumer.CachedInfo().Name) }() // otherwise it expires
	}()
	batch, err := consumer.Fetch(int(limit), jetstream.FetchMaxWait(opLimit))
	if err != nil {
		return 0, err
	}
	for came := uint64(0); ; came++ {
		select {
		case <-ctx.Done():
			return came, ctx.Err()
		case msg, ok := <-batch.Messages():
			if !ok {
				return came, batch.Error()
			}
			if err := replayOne(msg, next+came, each); err != nil {
				return came, err
			}
		}
	}
}

func replayOne(msg jetstream.Msg, want uint64, each func(uint64, []byte) error) error {
	meta, err := msg.Metadata()
	if err != nil {
		return err
	}
	if meta.Sequence.Stream != want {
		return fmt.Errorf("entry %d is missing, the next one is %d: %w", want, meta.Sequence.Stream, ErrLost)
	}
	return each(want, msg.Data())
}
