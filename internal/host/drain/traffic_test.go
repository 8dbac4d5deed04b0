package drain_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/host/drain"
	"github.com/afloat-project/afloat/internal/host/drain/draintest"
	"github.com/afloat-project/afloat/internal/lab"
)

// twoServers are this host and another. HAProxy notices within a fifth of a second that one is gone.
const twoServers = `    default-server check inter 100ms fall 2 rise 1
    server a unix@DIR/a slowstart 2s
    server b unix@DIR/b
`

// configure writes a host's configuration and returns its folder.
func configure(t *testing.T, config string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, drain.ConfigFile), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// out steps until the host is out of rotation.
func out(t *testing.T, r *drain.Rotation) {
	t.Helper()
	var last error
	polltest.Until(t, "the host is out of rotation", func() bool {
		last = r.Leave(t.Context())
		is, _, err := r.Where(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return is
	})
	if last != nil {
		t.Errorf("out of rotation, and yet: %v", last)
	}
}

// in steps until it is back, as far as afloat is to bring that about.
func in(t *testing.T, r *drain.Rotation) {
	t.Helper()
	polltest.Until(t, "the host is back in rotation", func() bool {
		_ = r.Enter(t.Context())
		is, by, err := r.Where(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return !is || by != ""
	})
}

// TestNoRequestFails takes a host down and up again under load: with a drain no request
// fails, and without one some do, or the test would prove nothing.
func TestNoRequestFails(t *testing.T) {
	for _, drained := range []bool{true, false} {
		t.Run(fmt.Sprintf("drained=%v", drained), func(t *testing.T) {
			b := draintest.Start(t, twoServers)
			host := b.Serve(t, "a", http.HandlerFunc(draintest.Answer))
			b.Serve(t, "b", http.HandlerFunc(draintest.Answer))
			polltest.Until(t, "both servers pass their checks", func() bool { // HAProxy started before them
				return b.Stat(t, "a", "check_status") == "L4OK" && b.Stat(t, "b", "check_status") == "L4OK"
			})
			r := drain.New(configure(t, `{"haproxy": [{"socket": "`+b.Socket()+`", "servers": ["web/a"]}]}`), t.TempDir())
			served := func(server string) int {
				n, err := strconv.Atoi(b.Stat(t, server, "stot"))
				if err != nil {
					t.Fatal(err)
				}
				return n
			}
			more := func(server string, n int) {
				until := served(server) + n
				polltest.Until(t, fmt.Sprintf("%s has served %d more requests", server, n), func() bool { return served(server) >= until })
			}

			ctx, stop := context.WithCancel(t.Context())
			result := make(chan lab.Load, 1)
			meter := lab.Meter{URL: b.URL, Rate: 200, Timeout: polltest.Limit}
			go func() {
				load, err := meter.Run(ctx, 0)
				if err != nil {
					t.Error(err)
				}
				result <- load
			}()
			more("a", 20)
			if drained {
				out(t, r)
			}
			host.Die()
			more("b", 50)
			host.Start(t, http.HandlerFunc(draintest.Answer))
			if drained {
				in(t, r)
				if b.Stat(t, "a", "throttle") == "" {
					t.Error("the host got its full share at once, though HAProxy is to begin slowly")
				}
			}
			more("a", 50)
			stop()
			load := <-result
			t.Logf("%d requests, %d failed: %s", load.Requests, load.Failed, load.Kinds())
			if drained && load.Failed > 0 || !drained && load.Failed == 0 {
				t.Errorf("%d of %d requests failed: %s", load.Failed, load.Requests, load.Kinds())
			}
		})
	}
}

// TestLeaveNamesWhatIsLeft: the host stays until the last answer is through.
func TestLeaveNamesWhatIsLeft(t *testing.T) {
	b := draintest.Start(t, "    server a unix@DIR/a\n")
	got, let := make(chan struct{}), make(chan struct{})
	b.Serve(t, "a", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		close(got)
		<-let
		draintest.Answer(w, req)
	}))
	r := drain.New(configure(t, `{"haproxy": [{"socket": "`+b.Socket()+`", "servers": ["web/a"]}]}`), t.TempDir())
	status := make(chan string, 1)
	go func() {
		res, err := http.Get(b.URL)
		if err != nil {
			status <- err.Error()
			return
		}
		res.Body.Close()
		status <- res.Status
	}()
	<-got
	for range 3 {
		err := r.Leave(t.Context())
		if err == nil || !strings.Contains(err.Error(), "web/a at "+b.Socket()+" still has 1 session") {
			t.Fatalf("Leave says %v, want the session that is left", err)
		}
		if is, _, err := r.Where(t.Context()); is || err != nil {
			t.Fatalf("out %v (%v) with a request under way", is, err)
		}
	}
	close(let)
	out(t, r)
	if s := <-status; s != "200 OK" {
		t.Errorf("the request that was under way ended with %s", s)
	}
}

// TestSessionsThatDoNotEnd are ended after the time that the owner gives them.
func TestSessionsThatDoNotEnd(t *testing.T) {
	b := draintest.Start(t, "    server a unix@DIR/a\n")
	got := make(chan struct{})
	b.Serve(t, "a", http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		close(got)
		<-req.Context().Done()
	}))
	config := `{"haproxy": [{"socket": "` + b.Socket() + `", "servers": ["web/a"]}], "session_limit": "1s"}`
	r := drain.New(configure(t, config), t.TempDir())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if res, err := http.Get(b.URL); err == nil {
			res.Body.Close()
		}
	}()
	<-got
	out(t, r)
	<-ended
}
