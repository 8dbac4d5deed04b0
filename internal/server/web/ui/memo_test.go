package web

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/afloat-project/afloat/internal/model/audit"
)

// TestMemo: what takes long is asked for once for all who look, until somebody changes something.
func TestMemo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m memo
		asked := 0
		ask := func(takes time.Duration) func() (any, error) {
			return func() (any, error) {
				time.Sleep(takes)
				asked++
				return asked, nil
			}
		}
		get := func(takes time.Duration, want int) {
			t.Helper()
			if got, err := m.get("/", ask(takes)); got != want || err != nil {
				t.Errorf("got answer %v, %v, want %d", got, err, want)
			}
		}
		get(time.Millisecond, 1)
		get(time.Millisecond, 2)
		get(time.Second, 3)
		get(time.Second, 3)
		m.renew("/", ask(time.Second)) // too early
		get(time.Second, 3)
		time.Sleep(15 * time.Second)
		m.renew("/", ask(time.Second))
		get(time.Second, 4)
		time.Sleep(25 * time.Second)
		get(time.Second, 5)
		m.forget()
		get(time.Second, 6)
	})
}

// TestCommandsAreSeenAtOnce: pages that are kept for a while show what somebody has done by a command.
func TestCommandsAreSeenAtOnce(t *testing.T) {
	o := &operators{log: slog.New(slog.DiscardHandler)}
	shown := func() any {
		t.Helper()
		v, err := o.memo.get("/", func() (any, error) { return "new", nil })
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	for role, want := range map[Role]string{Viewer: "old", Operator: "new"} {
		o.memo.of("/").keep("old", time.Second)
		do := route{role: role, handle: func(*http.Request, audit.Actor) (any, error) { return struct{}{}, nil }}
		o.answer(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil), do, audit.Actor{}, Admin, "")
		if got := shown(); got != want {
			t.Errorf("after what takes %s, pages show what is %v, want %s", role, got, want)
		}
	}
}
