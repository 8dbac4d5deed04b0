package drain_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/host/drain"
	"github.com/afloat-project/afloat/internal/host/drain/draintest"
)

// TestClientsThatStick: HAProxy lets a client that has a server's cookie come back to it
// while it is drained. A host that is about to go down must not get such requests.
func TestClientsThatStick(t *testing.T) {
	b := draintest.Start(t, "    cookie SERVER insert indirect\n    server a unix@DIR/a cookie a\n    server b unix@DIR/b cookie b\n")
	for _, name := range []string{"a", "b"} {
		b.Serve(t, name, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, name) }))
	}
	served := func() string {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, b.URL, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.AddCookie(&http.Cookie{Name: "SERVER", Value: "a"})
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		body, err := io.ReadAll(res.Body)
		if err != nil {
			t.Fatal(err)
		}
		return string(body)
	}
	b.Command(t, "set server web/a state drain")
	if got := served(); got != "a" {
		t.Fatalf("a drained server's client is served by %q: then this test proves nothing", got)
	}
	b.Command(t, "set server web/a state ready")
	r := drain.New(configure(t, `{"haproxy": [{"socket": "`+b.Socket()+`", "servers": ["web/a"]}]}`), t.TempDir())
	out(t, r)
	if got := served(); got != "b" {
		t.Errorf("served by %q after the host has left, want b", got)
	}
	in(t, r)
	if got := served(); got != "a" {
		t.Errorf("served by %q after the host is back, want a", got)
	}
}

// TestWhatOthersDo stays as it is, whenever they do it, and is named.
func TestWhatOthersDo(t *testing.T) {
	for _, tc := range []struct {
		name            string
		before, between string // what the owner tells HAProxy
		admin, by       string // what is left in the end
	}{
		{"nothing", "", "", "0", ""},
		{"drained before", "set server web/a state drain", "", "8", "web/a at SOCKET is drained"},
		{"in maintenance before", "set server web/a state maint", "", "1", "web/a at SOCKET is in maintenance"},
		{"without weight", "set weight web/a 0", "", "0", "web/a at SOCKET is at weight 0"},
		{"in maintenance meanwhile", "", "set server web/a state maint", "1", "web/a at SOCKET is in maintenance"},
		{"put back meanwhile", "", "set server web/a state ready", "0", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			b := draintest.Start(t, "    server a unix@DIR/a\n")
			b.Serve(t, "a", http.HandlerFunc(draintest.Answer))
			r := drain.New(configure(t, `{"haproxy": [{"socket": "`+b.Socket()+`", "servers": ["web/a"]}]}`), t.TempDir())
			if tc.before != "" {
				b.Command(t, tc.before)
			}
			out(t, r)
			if tc.between != "" {
				b.Command(t, tc.between)
			}
			in(t, r)
			is, by, err := r.Where(t.Context())
			if want := strings.ReplaceAll(tc.by, "SOCKET", b.Socket()); err != nil || by != want || is != (want != "") {
				t.Errorf("out %v by %q (%v), want by %q", is, by, err, want)
			}
			if got := b.Standing(t); !strings.HasPrefix(got, "a: admin "+tc.admin+",") {
				t.Errorf("HAProxy has %s, want admin %s", got, tc.admin)
			}
		})
	}
}

// TestPutBackByHand: a host that was put back into rotation while it was out leaves anew.
func TestPutBackByHand(t *testing.T) {
	b := draintest.Start(t, "    server a unix@DIR/a\n")
	b.Serve(t, "a", http.HandlerFunc(draintest.Answer))
	r := drain.New(configure(t, `{"haproxy": [{"socket": "`+b.Socket()+`", "servers": ["web/a"]}]}`), t.TempDir())
	out(t, r)
	b.Command(t, "set server web/a state ready")
	if is, _, err := r.Where(t.Context()); is || err != nil {
		t.Fatalf("out %v (%v) although it gets work", is, err)
	}
	out(t, r)
	in(t, r)
}

// TestWhoCannotBeAsked keeps the host where it is: nothing is drained when the host could
// leave only half way.
func TestWhoCannotBeAsked(t *testing.T) {
	b := draintest.Start(t, "    server a unix@DIR/a\n")
	for _, tc := range []struct{ other, want string }{
		{`{"socket": "` + b.Dir + `/nobody.sock", "servers": ["web/a"]}`, "query HAProxy for web/a at " + b.Dir + "/nobody.sock: dial unix"},
		{`{"socket": "` + b.Socket() + `", "servers": ["web/c"]}`, "query HAProxy for web/c at " + b.Socket() + ": HAProxy has no such server; check \"rotation\" in the agent's settings"},
		{`{"socket": "` + b.Socket() + `", "servers": ["wob/a"]}`, "query HAProxy for wob/a at " + b.Socket() + ": HAProxy has no such server; check \"rotation\" in the agent's settings"},
	} {
		r := drain.New(configure(t, `{"haproxy": [{"socket": "`+b.Socket()+`", "servers": ["web/a"]}, `+tc.other+`]}`), t.TempDir())
		if err := r.Leave(t.Context()); err == nil || !strings.HasPrefix(err.Error(), tc.want) {
			t.Errorf("Leave: %v, want %s", err, tc.want)
		}
		if _, _, err := r.Where(t.Context()); err != nil {
			t.Errorf("Where: %v, though the host is only leaving", err)
		}
		if got := b.Standing(t); !strings.HasPrefix(got, "a: admin 0,") {
			t.Errorf("drained although another cannot be asked: %s", got)
		}
	}
}
