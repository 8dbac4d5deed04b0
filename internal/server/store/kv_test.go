package store

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/server/enrol"
)

// deaf is a bucket on a cluster that drops the first question.
type deaf struct {
	jetstream.KeyValue
	asked *int
}

func (d deaf) WatchAll(ctx context.Context, opts ...jetstream.WatchOpt) (jetstream.KeyWatcher, error) {
	if *d.asked++; *d.asked == 1 {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return d.KeyValue.WatchAll(ctx, opts...)
}

func TestListAsksAgain(t *testing.T) {
	t.Parallel()
	r := newRig(t, t.TempDir())
	_, token, err := enrol.NewToken(strings.Repeat("0", 64), enrol.TokenOptions{}, time.Now())
	if err == nil {
		err = r.store.AddToken(t.Context(), token)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got, err := list[enrol.Token](t.Context(), deaf{r.store.tokens, new(int)}); err != nil || len(got) != 1 {
		t.Errorf("%v, %v", got, err)
	}
}
