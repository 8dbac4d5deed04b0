package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// resendEvery is how often an unanswered request to a cluster is repeated. A stream drops requests
// without a reply while it elects a leader, so a single request would wait for its whole timeout.
const resendEvery = time.Second

// resend sends a request, and a copy every resendEvery, until one succeeds, the original fails, or
// a copy fails with a final error. Earlier copies keep waiting, so a slow cluster is not cut short.
// repeated reports whether more than one was sent.
func resend[T any](ctx context.Context, final func(error) bool, request func(context.Context) (T, error)) (value T, repeated bool, err error) {
	type result struct {
		value T
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	var requests sync.WaitGroup
	defer requests.Wait()
	defer cancel()
	first := make(chan result, 1)
	tick := time.NewTicker(resendEvery)
	defer tick.Stop()
	for original := true; ; original, repeated = false, true {
		requests.Go(func() {
			if value, err := request(ctx); err == nil || original || final(err) {
				select {
				case first <- result{value, err}:
				default:
				}
			}
		})
		select {
		case r := <-first:
			return r.value, repeated, r.err
		case <-tick.C:
		}
	}
}

// resendRead is resend for a request that changes nothing.
func resendRead[T any](ctx context.Context, read func(context.Context) (T, error)) (T, error) {
	value, _, err := resend(ctx, func(err error) bool {
		return errors.Is(err, jetstream.ErrKeyNotFound) || errors.Is(err, jetstream.ErrMsgNotFound) ||
			errors.Is(err, jetstream.ErrObjectNotFound) || errors.Is(err, jetstream.ErrStreamNotFound)
	}, read)
	return value, err
}

// resendWrite is resend for a write with an expected sequence, of which at most one copy can be stored.
// The refusal of one copy does not show that the others were refused, so after a repeat every error
// is ErrUnknown and nothing else, and the caller must read back.
func resendWrite(ctx context.Context, write func(context.Context) (uint64, error)) (uint64, error) {
	seq, repeated, err := resend(ctx, func(err error) bool {
		// While an earlier write to the key is in progress, the code is another one.
		api, ok := errors.AsType[*jetstream.APIError](err)
		return ok && api.ErrorCode == jetstream.JSErrCodeStreamWrongLastSequence
	}, write)
	if err != nil && repeated {
		return 0, fmt.Errorf("%w: %s", ErrUnknown, err.Error())
	}
	return seq, err
}

// resentLookups is a cluster whose unanswered lookups of streams and buckets are repeated.
type resentLookups struct{ jetstream.JetStream }

// Stream implements jetstream.JetStream.
func (c resentLookups) Stream(ctx context.Context, name string) (jetstream.Stream, error) {
	return resendRead(ctx, func(ctx context.Context) (jetstream.Stream, error) { return c.JetStream.Stream(ctx, name) })
}

// KeyValue implements jetstream.JetStream.
func (c resentLookups) KeyValue(ctx context.Context, name string) (jetstream.KeyValue, error) {
	return resendRead(ctx, func(ctx context.Context) (jetstream.KeyValue, error) { return c.JetStream.KeyValue(ctx, name) })
}

// ObjectStore implements jetstream.JetStream.
func (c resentLookups) ObjectStore(ctx context.Context, name string) (jetstream.ObjectStore, error) {
	objects, err := resendRead(ctx, func(ctx context.Context) (jetstream.ObjectStore, error) { return c.JetStream.ObjectStore(ctx, name) })
	return resentObjects{objects}, err
}

// resentObjects is an object store on a cluster whose unanswered reads are repeated.
type resentObjects struct{ jetstream.ObjectStore }

// GetInfo implements jetstream.ObjectStore.
func (o resentObjects) GetInfo(ctx context.Context, name string, opts ...jetstream.GetObjectInfoOpt) (*jetstream.ObjectInfo, error) {
	return resendRead(ctx, func(ctx context.Context) (*jetstream.ObjectInfo, error) {
		return o.ObjectStore.GetInfo(ctx, name, opts...)
	})
}

// GetBytes implements jetstream.ObjectStore. Only the start of the transfer is repeated, so that a large
// object on a slow link is read once, however long that takes.
func (o resentObjects) GetBytes(ctx context.Context, name string, opts ...jetstream.GetObjectOpt) ([]byte, error) {
	transfer, cancel := context.WithCancel(ctx)
	defer cancel()
	object, err := resendRead(ctx, func(request context.Context) (jetstream.ObjectResult, error) {
		// The end of the requests cancels those that still wait, but not a transfer that has begun.
		attempt, abandon := context.WithCancel(transfer)
		defer context.AfterFunc(request, abandon)()
		object, err := o.Get(attempt, name, opts...)
		if err == nil { // several copies may succeed, and only one is read
			context.AfterFunc(transfer, func() { _ = object.Close() })
		}
		return object, err
	})
	if err != nil {
		return nil, err
	}
	return io.ReadAll(object)
}

// resentBucket is a bucket on a cluster whose unanswered requests are repeated.
type resentBucket struct{ jetstream.KeyValue }

// Get implements jetstream.KeyValue.
func (b resentBucket) Get(ctx context.Context, key string) (jetstream.KeyValueEntry, error) {
	return resendRead(ctx, func(ctx context.Context) (jetstream.KeyValueEntry, error) { return b.KeyValue.Get(ctx, key) })
}

// Create implements jetstream.KeyValue.
func (b resentBucket) Create(ctx context.Context, key string, value []byte, opts ...jetstream.KVCreateOpt) (uint64, error) {
	return resendWrite(ctx, func(ctx context.Context) (uint64, error) { return b.KeyValue.Create(ctx, key, value, opts...) })
}

// Update implements jetstream.KeyValue.
func (b resentBucket) Update(ctx context.Context, key string, value []byte, revision uint64) (uint64, error) {
	return resendWrite(ctx, func(ctx context.Context) (uint64, error) { return b.KeyValue.Update(ctx, key, value, revision) })
}

// resentStream is a stream on a cluster whose unanswered reads are repeated.
type resentStream struct{ jetstream.Stream }

// Info implements jetstream.Stream. It ignores an answer from a replica without a leader, which may lag.
func (s resentStream) Info(ctx context.Context, opts ...jetstream.StreamInfoOpt) (*jetstream.StreamInfo, error) {
	return resendRead(ctx, func(ctx context.Context) (*jetstream.StreamInfo, error) {
		ctx, cancel := context.WithTimeout(ctx, opLimit)
		defer cancel()
		info, err := s.Stream.Info(ctx, opts...)
		if err == nil && info.Cluster != nil && info.Cluster.Leader == "" {
			<-ctx.Done()
			return nil, fmt.Errorf("the stream has no leader: %w", ctx.Err())
		}
		return info, err
	})
}

// CreateOrUpdateConsumer implements jetstream.Stream. The consumer must have no name, and must expire when
// it is unused, because each copy of the request may create one.
func (s resentStream) CreateOrUpdateConsumer(ctx context.Context, c jetstream.ConsumerConfig) (jetstream.Consumer, error) {
	return resendRead(ctx, func(ctx context.Context) (jetstream.Consumer, error) { return s.Stream.CreateOrUpdateConsumer(ctx, c) })
}

// GetMsg implements jetstream.Stream.
func (s resentStream) GetMsg(ctx context.Context, seq uint64, opts ...jetstream.GetMsgOpt) (*jetstream.RawStreamMsg, error) {
	return resendRead(ctx, func(ctx context.Context) (*jetstream.RawStreamMsg, error) { return s.Stream.GetMsg(ctx, seq, opts...) })
}

// GetLastMsgForSubject implements jetstream.Stream.
func (s resentStream) GetLastMsgForSubject(ctx context.Context, subject string) (*jetstream.RawStreamMsg, error) {
	return resendRead(ctx, func(ctx context.Context) (*jetstream.RawStreamMsg, error) {
		return s.Stream.GetLastMsgForSubject(ctx, subject)
	})
}
