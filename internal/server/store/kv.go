package store

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/base/wait"
)

// get reads one value, or ErrNotFound.
func get[T any](ctx context.Context, kv jetstream.KeyValue, key string) (T, uint64, error) {
	var v T
	ctx, cancel := context.WithTimeout(ctx, opLimit)
	defer cancel()
	e, err := kv.Get(ctx, key)
	if errors.Is(err, jetstream.ErrKeyNotFound) {
		return v, 0, ErrNotFound
	}
	if err != nil {
		return v, 0, fmt.Errorf("read %s %s: %w", kv.Bucket(), key, err)
	}
	if err := json.Unmarshal(e.Value(), &v); err != nil {
		return v, 0, fmt.Errorf("read %s %s: %w", kv.Bucket(), key, err)
	}
	return v, e.Revision(), nil
}

// changeTries bounds how often a compare-and-swap is repeated against other writers.
const changeTries = 64

// change replaces the value at key by compare and swap. fn gets the zero value
// and false when there is none; its error ends the call with nothing changed.
// A write whose answer is lost is settled by reading back: the loop sees its
// own value there, or tries again under a condition that the lost write would break.
// fn must be idempotent: if another writer follows a lost answer, fn runs again on top of its own result.
func change[T any](ctx context.Context, kv jetstream.KeyValue, key string, fn func(old T, found bool) (T, error)) error {
	var failure error
	var written []byte
	for range changeTries {
		old, revision, err := get[T](ctx, kv, key)
		found := err == nil
		if err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
		before, err := json.Marshal(old)
		if err != nil {
			return fmt.Errorf("change %s %s: %w", kv.Bucket(), key, err)
		}
		if found && written != nil && bytes.Equal(before, written) {
			return nil
		}
		next, err := fn(old, found)
		if err != nil {
			return err
		}
		after, err := json.Marshal(next)
		if err != nil {
			return fmt.Errorf("change %s %s: %w", kv.Bucket(), key, err)
		}
		if found && bytes.Equal(before, after) {
			return nil
		}
		failure = put(ctx, kv, key, revision, after)
		if failure == nil || errors.Is(failure, ErrDeposed) && written == nil {
			return failure
		}
		if !isConflict(failure) {
			if ctx.Err() != nil {
				return fmt.Errorf("change %s %s: %w: %w", kv.Bucket(), key, ErrUnknown, failure)
			}
			written = after
		}
	}
	return fmt.Errorf("change %s %s: %w: %w", kv.Bucket(), key, ErrConflict, failure)
}

func put(ctx context.Context, kv jetstream.KeyValue, key string, revision uint64, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, opLimit)
	defer cancel()
	if revision == 0 {
		_, err := kv.Create(ctx, key, data)
		return err
	}
	_, err := kv.Update(ctx, key, data, revision)
	return err
}

// firstPatience is how long a list may stall at first. A cluster that is choosing who answers drops
// questions without a word, and whoever is about to lead keeps all others from it meanwhile.
const firstPatience = 2 * time.Second

// maxReserved bounds the room that a list makes for the values that a bucket announces.
const maxReserved = 100_000

var errNoProgress = errors.New("no progress")

// list reads every value of a bucket. It returns an error rather than a part.
// The time limit counts from the last progress, so that a large fleet also loads on a slow machine.
func list[T any](ctx context.Context, kv jetstream.KeyValue) ([]T, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := time.AfterFunc(startLimit, func() { cancel(errNoProgress) })
	defer limit.Stop()
	furthest := 0 // of all attempts
	for quiet := firstPatience; ; quiet *= 2 {
		out, index := []T{}, map[string]int{} // a key that changes meanwhile arrives again
		err := eachValue(ctx, kv, quiet, func(e jetstream.KeyValueEntry) error {
			if e.Operation() != jetstream.KeyValuePut {
				delete(index, e.Key())
				return nil
			}
			var v T
			if err := json.Unmarshal(e.Value(), &v); err != nil {
				return fmt.Errorf("key %s: %w", e.Key(), err)
			}
			index[e.Key()] = len(out)
			out = append(slices.Grow(out, 1+int(min(e.Delta(), maxReserved))), v)
			if len(index) > furthest {
				furthest = len(index)
				limit.Reset(startLimit)
			}
			return nil
		})
		if err == nil {
			for to, from := range slices.Sorted(maps.Values(index)) {
				out[to] = out[from]
			}
			return out[:len(index)], nil
		}
		if errors.Is(context.Cause(ctx), errNoProgress) {
			return nil, fmt.Errorf("list %s: %w after %d values: %w", kv.Bucket(), errNoProgress, furthest, context.DeadlineExceeded)
		}
		if !errors.Is(err, errStalled) {
			return nil, err
		}
	}
}

// eachValue calls each for every value and deletion marker of a bucket. errStalled says that nothing
// came for so long although there is more.
func eachValue(ctx context.Context, kv jetstream.KeyValue, quiet time.Duration, each func(jetstream.KeyValueEntry) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	late := time.AfterFunc(quiet, func() { cancel(errStalled) })
	if b, ok := kv.(currentBucket); ok && b.isEmpty(ctx) { // a watch costs the store much more
		late.Stop()
		return nil
	}
	w, err := kv.WatchAll(ctx)
	if late.Stop(); err == nil {
		err = errors.Join(drain(ctx, w, quiet, each), w.Stop())
	}
	if err != nil && errors.Is(context.Cause(ctx), errStalled) {
		err = errStalled
	}
	if err != nil {
		return fmt.Errorf("list %s: %w", kv.Bucket(), err)
	}
	return nil
}

func drain(ctx context.Context, w jetstream.KeyWatcher, quiet time.Duration, each func(jetstream.KeyValueEntry) error) error {
	stalled := time.NewTimer(quiet)
	defer stalled.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-stalled.C:
			return errStalled
		case e, ok := <-w.Updates():
			if !ok {
				return errors.New("the watch ended early")
			}
			if e == nil {
				return nil // all there was when the watch began
			}
			if err := each(e); err != nil {
				return err
			}
			stalled.Reset(quiet)
		}
	}
}

// follow calls each for every value of a bucket and for each that changes, until ctx ends; and
// settled whenever there is no more for the moment.
func follow[T any](ctx context.Context, kv jetstream.KeyValue, each func(T), settled func() error) error {
	w, err := kv.WatchAll(ctx)
	// A cluster drops the request during an election, or assigns the watch to a node that is down.
	for end := time.Now().Add(startLimit); err != nil && time.Now().Before(end) && wait.Sleep(ctx, resendEvery) == nil; {
		w, err = kv.WatchAll(ctx)
	}
	if err != nil {
		return fmt.Errorf("watch %s: %w", kv.Bucket(), err)
	}
	defer w.Stop()
	for begun := false; ; {
		select {
		case <-ctx.Done():
			return nil
		case e, ok := <-w.Updates():
			if !ok {
				return fmt.Errorf("watch %s: ended unexpectedly", kv.Bucket())
			}
			if e == nil {
				begun = true
			} else if e.Operation() == jetstream.KeyValuePut {
				var v T
				if err := json.Unmarshal(e.Value(), &v); err != nil {
					return fmt.Errorf("watch %s: %s: %w", kv.Bucket(), e.Key(), err)
				}
				each(v)
			}
			if begun && len(w.Updates()) == 0 {
				if err := settled(); err != nil {
					return err
				}
			}
		}
	}
}

// create is change for a new key. It returns ErrConflict if the key exists.
func create[T any](ctx context.Context, kv jetstream.KeyValue, key string, value T) error {
	return change(ctx, kv, key, func(_ T, found bool) (T, error) {
		if found {
			return value, ErrConflict
		}
		return value, nil
	})
}

// update is change for an existing key. It returns ErrNotFound if there is none.
func update[T any](ctx context.Context, kv jetstream.KeyValue, key string, fn func(T) (T, error)) error {
	return change(ctx, kv, key, func(old T, found bool) (T, error) {
		if !found {
			return old, ErrNotFound
		}
		return fn(old)
	})
}
