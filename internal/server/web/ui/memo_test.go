package ui

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
)

// TestCommandsAreSeenAtOnce: pages that are kept for a while show what somebody has done by a command.
func TestCommandsAreSeenAtOnce(t *testing.T) {
	p := newPages(t, nil)
	for call, want := range map[[2]string]string{{http.MethodGet, api.PathTokens}: "old", {http.MethodPost, api.PathTokens}: "new"} {
		p.memo.Renew(t.Context(), "/", func(context.Context) (any, error) {
			time.Sleep(100 * time.Millisecond) // only a slow answer is kept
			return "old", nil
		})
		if w := callAPI(p, call[0], call[1], []byte("{}")); w.Code != http.StatusOK {
			t.Fatalf("%s: %d %s", call, w.Code, w.Body)
		}
		if got, err := p.memo.Get("/", nil, func() (any, error) { return "new", nil }); got != want || err != nil {
			t.Errorf("after %s, pages show what is %v (%v), want %s", call, got, err, want)
		}
	}
}
