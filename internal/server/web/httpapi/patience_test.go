package httpapi

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/identity"
)

// TestUnreadAnswersKeepNobody: commands that hang with their answers unread do not
// keep the same user's next one from being answered.
func TestUnreadAnswersKeepNobody(t *testing.T) {
	o := &API{server: &server.Server{Manager: &identity.Manager{}}, log: slog.New(slog.DiscardHandler), Patience: 2 * time.Second}
	long := route{handler: plain(func(*http.Request, audit.Actor) (string, error) { return strings.Repeat("x", 1<<20), nil })}
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { o.serve(w, r, long) }))
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	s.Listener.Close()
	s.Listener, s.Config.ConnContext = l, func(ctx context.Context, _ net.Conn) context.Context { return WithPeer(ctx, Peer{}) }
	s.Start()
	defer s.Close()
	for range edge.PerUser {
		c, err := net.Dial("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.Write([]byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n")); err != nil {
			t.Fatal(err)
		}
		_, _ = c.Read(make([]byte, 1)) // the answer has begun, or has been given up already
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }}}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://x/", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
}
