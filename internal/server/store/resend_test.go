package store

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func TestResendWrite(t *testing.T) {
	moved := &jetstream.APIError{ErrorCode: jetstream.JSErrCodeStreamWrongLastSequence}
	busy := &jetstream.APIError{ErrorCode: jetstream.JSErrCodeStreamWrongLastSequenceConstant}
	type reply struct {
		after time.Duration
		err   error
	}
	dropped := reply{after: time.Hour}
	for _, tc := range []struct {
		name    string
		replies []reply // by copy; further copies are dropped
		want    error
		took    time.Duration // on the test's fake clock
	}{
		{"stored", []reply{{}}, nil, 0},
		{"conflict", []reply{{0, moved}}, moved, 0},
		{"deposed", []reply{{0, ErrDeposed}}, ErrDeposed, 0},
		{"election", []reply{dropped, {0, nats.ErrNoResponders}, dropped, {}}, nil, 3 * time.Second},
		{"slow disk", []reply{{2500 * time.Millisecond, nil}, {0, busy}, {0, busy}}, nil, 2500 * time.Millisecond},
		{"lost acknowledgement", []reply{dropped, {0, moved}}, ErrUnknown, time.Second},
		{"overtaken by its copy", []reply{{1500 * time.Millisecond, moved}}, ErrUnknown, 1500 * time.Millisecond},
		{"deposed after a copy", []reply{{1500 * time.Millisecond, ErrDeposed}}, ErrUnknown, 1500 * time.Millisecond},
		{"no answer", nil, ErrUnknown, opLimit},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), opLimit)
				defer cancel()
				var sent atomic.Int32
				begun := time.Now()
				_, err := resendWrite(ctx, func(ctx context.Context) (uint64, error) {
					r := dropped
					if i := int(sent.Add(1)) - 1; i < len(tc.replies) {
						r = tc.replies[i]
					}
					select {
					case <-time.After(r.after):
						return 1, r.err
					case <-ctx.Done():
						return 0, ctx.Err()
					}
				})
				if took := time.Since(begun); !errors.Is(err, tc.want) || took != tc.took {
					t.Errorf("got %v after %s, want %v after %s", err, took, tc.want, tc.took)
				}
				if errors.Is(err, ErrUnknown) && (isConflict(err) || errors.Is(err, ErrDeposed)) {
					t.Errorf("an unknown result also claims that nothing was written: %v", err)
				}
			})
		})
	}
}

// lossyStream stores the first publish, if store is set, and never answers it.
type lossyStream struct {
	jetstream.JetStream
	store bool
	sent  atomic.Int32
}

func (l *lossyStream) PublishMsg(ctx context.Context, m *nats.Msg, opts ...jetstream.PublishOpt) (*jetstream.PubAck, error) {
	if l.sent.Add(1) > 1 {
		return l.JetStream.PublishMsg(ctx, m, opts...)
	}
	if l.store {
		if _, err := l.JetStream.PublishMsg(ctx, m, opts...); err != nil {
			return nil, err
		}
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

// lossyBucket stores the first update and never answers it.
type lossyBucket struct {
	jetstream.KeyValue
	sent atomic.Int32
}

func (l *lossyBucket) Update(ctx context.Context, key string, value []byte, revision uint64) (uint64, error) {
	first := l.sent.Add(1) == 1
	seq, err := l.KeyValue.Update(ctx, key, value, revision)
	if !first {
		return seq, err
	}
	<-ctx.Done()
	return 0, ctx.Err()
}

// TestRepeatedWritesAreStoredOnce allows less time than opLimit, so only a repeat can succeed.
func TestRepeatedWritesAreStoredOnce(t *testing.T) {
	t.Parallel()
	s, err := Open(t.Context(), newRig(t, t.TempDir()).store.js.Conn(), Options{Shared: true, Replicas: 1})
	if err != nil {
		t.Fatal(err)
	}
	soon := func() context.Context {
		ctx, cancel := context.WithTimeout(t.Context(), opLimit-time.Millisecond)
		t.Cleanup(cancel)
		return ctx
	}
	for last, stored := range []bool{false, true} {
		s.Events.js = &lossyStream{JetStream: s.js, store: stored}
		seq, err := s.Events.Append(soon(), uint64(last), []byte("x"))
		end, endErr := s.Events.Last(t.Context())
		if err := errors.Join(err, endErr); err != nil || seq != uint64(last)+1 || end != seq {
			t.Errorf("first copy stored: %v: appended entry %d, the log ends at %d: %v", stored, seq, end, err)
		}
	}
	if err := create(t.Context(), s.jobs, "count", 0); err != nil {
		t.Fatal(err)
	}
	err = update(soon(), resentBucket{&lossyBucket{KeyValue: s.jobs}}, "count", func(n int) (int, error) { return n + 1, nil })
	if n, _, readErr := get[int](t.Context(), s.jobs, "count"); err != nil || readErr != nil || n != 1 {
		t.Errorf("the count is %d after one increment: %v, %v", n, err, readErr)
	}
}

// electing is a cluster that drops the first request of each kind, as it does while a stream elects a leader.
type electing struct {
	jetstream.JetStream
	seen *sync.Map
}

// drop waits for the end of ctx if this is the first request of its kind.
func (e electing) drop(ctx context.Context, kind string) error {
	if _, repeated := e.seen.LoadOrStore(kind, true); !repeated {
		<-ctx.Done()
	}
	return ctx.Err()
}

func (e electing) ObjectStore(ctx context.Context, name string) (jetstream.ObjectStore, error) {
	objects, err := e.JetStream.ObjectStore(ctx, name)
	return electingObjects{objects, e}, err
}

type electingObjects struct {
	jetstream.ObjectStore
	cluster electing
}

func (o electingObjects) GetInfo(ctx context.Context, name string, opts ...jetstream.GetObjectInfoOpt) (*jetstream.ObjectInfo, error) {
	if err := o.cluster.drop(ctx, "info"); err != nil {
		return nil, err
	}
	return o.ObjectStore.GetInfo(ctx, name, opts...)
}

func (o electingObjects) Get(ctx context.Context, name string, opts ...jetstream.GetObjectOpt) (jetstream.ObjectResult, error) {
	if err := o.cluster.drop(ctx, "transfer"); err != nil {
		return nil, err
	}
	return o.ObjectStore.Get(ctx, name, opts...)
}

func (o electingObjects) GetBytes(ctx context.Context, name string, opts ...jetstream.GetObjectOpt) ([]byte, error) {
	if err := o.cluster.drop(ctx, "transfer"); err != nil {
		return nil, err
	}
	return o.ObjectStore.GetBytes(ctx, name, opts...)
}

type electingLog struct {
	jetstream.Stream
	cluster electing
}

func (s electingLog) CreateOrUpdateConsumer(ctx context.Context, c jetstream.ConsumerConfig) (jetstream.Consumer, error) {
	if err := s.cluster.drop(ctx, "consumer"); err != nil {
		return nil, err
	}
	return s.Stream.CreateOrUpdateConsumer(ctx, c)
}

// TestStateLoadsDuringAnElection drops the requests with which a new leader reads its state. While it waits
// for an answer it holds the lease, so no server leads.
func TestStateLoadsDuringAnElection(t *testing.T) {
	t.Parallel()
	s, err := Open(t.Context(), newRig(t, t.TempDir()).store.js.Conn(), Options{Shared: true, Replicas: 1})
	if err != nil {
		t.Fatal(err)
	}
	large := bytes.Repeat([]byte("several chunks "), 50_000)
	_, err = s.Events.Append(t.Context(), 0, []byte("event"))
	if err := errors.Join(err, s.SaveSnapshot(t.Context(), Snapshot{Seq: 1, Data: large}, 0)); err != nil {
		t.Fatal(err)
	}
	cluster := electing{s.js, new(sync.Map)}
	s.Events.stream = resentStream{electingLog{s.Events.stream, cluster}}
	if s.snapshots, err = (resentLookups{cluster}).ObjectStore(t.Context(), "AFLOAT_SNAPSHOTS"); err != nil {
		t.Fatal(err)
	}

	if snap, err := s.LoadSnapshot(t.Context(), 2); err != nil || !bytes.Equal(snap.Data, large) {
		t.Errorf("loaded %d of %d bytes of the snapshot: %v", len(snap.Data), len(large), err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), snapshotLimit)
	defer cancel()
	if _, err := s.snapshots.GetBytes(ctx, "missing"); !errors.Is(err, jetstream.ErrObjectNotFound) {
		t.Errorf("a missing object gives %v, want %v", err, jetstream.ErrObjectNotFound)
	}
	replayed := ""
	err = s.Events.Replay(ctx, 0, func(_ uint64, data []byte) error { replayed += string(data); return nil })
	if err != nil || replayed != "event" {
		t.Errorf("replayed %q: %v", replayed, err)
	}
}
