package storetest

import (
	"errors"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/server/store"
)

func jobs(t *testing.T, s *store.Store) {
	ctx := t.Context()
	old := must[*store.Lease](t)(s.Lead(ctx, "a", time.Minute))
	if err := errors.Join(old.KeepJob(ctx, "h-r1.1", []byte("half")), old.KeepJob(ctx, "over", nil), old.EndJob(ctx, "over")); err != nil {
		t.Fatal(err)
	}
	next := must[*store.Lease](t)(s.Lead(ctx, "a", time.Minute))
	_, taken := old.TakeJobs(ctx)
	for i, err := range []error{taken, old.KeepJob(ctx, "h-r1.1", []byte("late")), old.EndJob(ctx, "h-r1.1")} {
		if !errors.Is(err, store.ErrConflict) {
			t.Errorf("call %d of the deposed leader: %v, want ErrConflict", i, err)
		}
	}
	if got, err := next.TakeJobs(ctx); err != nil || len(got) != 1 || string(got["h-r1.1"]) != "half" {
		t.Errorf("the next leader has %q, %v", got, err)
	}
}
