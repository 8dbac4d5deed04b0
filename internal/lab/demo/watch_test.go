package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
)

func TestWatchEndsWithTheCause(t *testing.T) {
	for _, c := range []struct {
		state, script, want string
		limit               time.Duration
	}{
		{"complete", "exit 0", "<nil>", time.Minute},
		{"reverted", "exit 3", "run afloat rollout watch r1: exit status 3", time.Minute},
		{"held", "exec sleep 20", "the demo failed: rollout r1 is held: 1 host failed", time.Minute},
		{"running", "exec sleep 20", "the demo timed out", 100 * time.Millisecond},
	} {
		t.Run(c.state, func(t *testing.T) {
			t.Chdir(t.TempDir())
			// "sh rollout watch r1" runs this file.
			if err := os.WriteFile("rollout", []byte(c.script), 0o644); err != nil {
				t.Fatal(err)
			}
			listener, err := net.Listen("unix", "socket")
			if err != nil {
				t.Fatal(err)
			}
			server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				fmt.Fprintf(w, `{"id": "r1", "state": %q, "reason": "1 host failed"}`, c.state)
			})}
			go func() { _ = server.Serve(listener) }()
			defer server.Close()

			ctx, cancel := context.WithTimeoutCause(t.Context(), c.limit, errors.New("the demo timed out"))
			defer cancel()
			err = (&shell{bin: "sh", out: io.Discard}).watch(ctx, api.NewSocketClient("socket"), "r1")
			if fmt.Sprint(err) != c.want {
				t.Errorf("got %v, want %s", err, c.want)
			}
		})
	}
}
