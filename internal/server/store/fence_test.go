package store

import (
	"errors"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/server/enrol"
)

func TestDeposedLeaderWritesNothing(t *testing.T) {
	r, ctx := newRig(t, t.TempDir()), t.Context()
	var both [2]*Store
	for i := range both {
		var err error
		if both[i], err = Open(ctx, r.store.js.Conn(), Options{Shared: true, Replicas: 1}); err == nil {
			_, err = both[i].Lead(ctx, "a", time.Minute)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := both[1].AddToken(ctx, enrol.Token{ID: "new"}); err != nil {
		t.Fatal(err)
	}
	rename := func(t enrol.Token) (enrol.Token, error) { t.By = "the old one"; return t, nil }
	for i, err := range []error{both[0].AddToken(ctx, enrol.Token{ID: "old"}), both[0].ChangeToken(ctx, "new", rename)} {
		if !errors.Is(err, ErrDeposed) {
			t.Errorf("write %d of the deposed leader: %v", i, err)
		}
	}
}
