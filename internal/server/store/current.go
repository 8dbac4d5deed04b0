package store

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/base/wait"
)

// currentBucket is a bucket whose watches mark the end of the initial values only after they have
// delivered every write that was acknowledged before the watch began.
//
// The client's own marker can come too early. NATS may serve a watch from a replica that lags. The
// client also counts messages instead of keys, so it can miss a key that is overwritten meanwhile.
type currentBucket struct {
	jetstream.KeyValue
	js jetstream.JetStream
}

// WatchAll implements jetstream.KeyValue. The options must not hide any revision, as IgnoreDeletes does.
func (b currentBucket) WatchAll(ctx context.Context, opts ...jetstream.WatchOpt) (jetstream.KeyWatcher, error) {
	source, err := b.KeyValue.WatchAll(ctx, opts...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	w := currentWatcher{source, make(chan jetstream.KeyValueEntry, cap(source.Updates())), cancel}
	go w.forward(ctx, b.newest)
	return w, nil
}

// newest returns the highest revision that the stream's leader holds, or 0 for an empty bucket. It
// fails only when ctx ends. The stream's state would not do: its last sequence may have been purged,
// and any replica reports it during an election.
func (b currentBucket) newest(ctx context.Context) (uint64, error) {
	for {
		msg, err := resendRead(ctx, func(ctx context.Context) (*jetstream.RawStreamMsg, error) {
			stream, err := b.js.Stream(ctx, "KV_"+b.Bucket())
			if err != nil {
				return nil, err
			}
			return stream.GetLastMsgForSubject(ctx, "$KV."+b.Bucket()+".>")
		})
		if err == nil {
			return msg.Sequence, nil
		}
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			return 0, nil
		}
		if err := wait.Sleep(ctx, replayPause); err != nil {
			return 0, err
		}
	}
}

func (b currentBucket) isEmpty(ctx context.Context) bool {
	revision, err := b.newest(ctx)
	return err == nil && revision == 0
}

type currentWatcher struct {
	source  jetstream.KeyWatcher
	updates chan jetstream.KeyValueEntry
	cancel  context.CancelFunc
}

// Updates implements jetstream.KeyWatcher.
func (w currentWatcher) Updates() <-chan jetstream.KeyValueEntry { return w.updates }

// Stop implements jetstream.KeyWatcher.
func (w currentWatcher) Stop() error {
	w.cancel()
	return w.source.Stop()
}

// forward passes entries on, and delays the marker until the leader's newest revision has arrived.
// A skipped revision may have been replaced by a later one, so the leader is asked again after a gap.
func (w currentWatcher) forward(ctx context.Context, newest func(context.Context) (uint64, error)) {
	var seen, target uint64
	delayed, ask := false, true
	for {
		var e jetstream.KeyValueEntry
		var open bool
		select {
		case <-ctx.Done():
			return
		case e, open = <-w.source.Updates():
		}
		switch {
		case !open:
			close(w.updates)
			return
		case e == nil:
			delayed = true
		default:
			ask, seen = ask || e.Revision() != seen+1, e.Revision()
			w.send(ctx, e)
		}
		if delayed && ask && seen >= target {
			var err error
			if target, err = newest(ctx); err != nil {
				return
			}
			ask = false
		}
		if delayed && seen >= target {
			delayed = false
			w.send(ctx, nil)
		}
	}
}

func (w currentWatcher) send(ctx context.Context, e jetstream.KeyValueEntry) {
	select {
	case w.updates <- e:
	case <-ctx.Done():
	}
}
