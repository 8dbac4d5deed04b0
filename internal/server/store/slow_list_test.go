package store

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/base/wait"
)

// slowBucket delivers one value a second. If it stalls, each watch goes silent after the last value.
type slowBucket struct {
	jetstream.KeyValue
	values int
	stalls bool
}

func (slowBucket) Bucket() string { return "SLOW" }

func (b slowBucket) WatchAll(ctx context.Context, _ ...jetstream.WatchOpt) (jetstream.KeyWatcher, error) {
	updates := make(slowWatch, b.values+1)
	go func() {
		for i := range b.values {
			if wait.Sleep(ctx, time.Second) != nil {
				return
			}
			updates <- slowEntry{number: i}
		}
		if !b.stalls {
			updates <- nil
		}
	}()
	return updates, nil
}

type slowWatch chan jetstream.KeyValueEntry

func (w slowWatch) Updates() <-chan jetstream.KeyValueEntry { return w }
func (slowWatch) Stop() error                               { return nil }

type slowEntry struct {
	jetstream.KeyValueEntry
	number int
}

func (e slowEntry) Key() string                   { return strconv.Itoa(e.number) }
func (e slowEntry) Value() []byte                 { return []byte(e.Key()) }
func (slowEntry) Delta() uint64                   { return 0 }
func (slowEntry) Operation() jetstream.KeyValueOp { return jetstream.KeyValuePut }

func TestListGoesOnWhileItMakesProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if got, err := list[int](t.Context(), slowBucket{values: 300}); err != nil || len(got) != 300 {
			t.Errorf("got %d of 300 values: %v", len(got), err)
		}
		_, err := list[int](t.Context(), slowBucket{values: 3, stalls: true})
		if err == nil || !strings.Contains(err.Error(), "list SLOW: no progress after 3 values") {
			t.Errorf("a bucket that stalls: %v", err)
		}
	})
}
