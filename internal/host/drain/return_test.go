package drain_test

import (
	"encoding/binary"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/host/drain"
	"github.com/afloat-project/afloat/internal/host/drain/draintest"
)

// back puts the host in rotation again, and fails if that takes more than some seconds.
func back(t *testing.T, r *drain.Rotation) {
	t.Helper()
	var err error
	polltest.Within(15*time.Second, 50*time.Millisecond, func() bool { err = r.Enter(t.Context()); return err == nil })
	if is, by, where := r.Where(t.Context()); err != nil || is || where != nil {
		t.Errorf("not back: %v; out %t by %q, %v", err, is, by, where)
	}
}

// TestTracked: one backend shares the checks of another (track). HAProxy then says of its server what was
// done to the other one, too, which is nobody else's drain.
func TestTracked(t *testing.T) {
	for _, order := range []string{`"web/a", "api/a"`, `"api/a", "web/a"`} {
		b := draintest.Start(t, "    server a unix@DIR/a check inter 200ms\nbackend api\n    server a unix@DIR/a track web/a\n")
		b.Serve(t, "a", http.HandlerFunc(draintest.Answer))
		r := drain.New(configure(t, `{"haproxy": [{"socket": "`+b.Socket()+`", "servers": [`+order+`]}]}`), t.TempDir())
		out(t, r)
		back(t, r)
		if got := b.Command(t, "show servers state"); strings.Count(got, " 2 0 1 1 ") != 2 {
			t.Errorf("%s: HAProxy has\n%s", order, got)
		}
	}
}

// resolver answers for every name with 127.0.0.1, or that there is none.
func resolver(t *testing.T, known *atomic.Bool) string {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	go func() {
		for buf := make([]byte, 1500); ; {
			n, from, err := conn.ReadFrom(buf)
			if err != nil {
				return
			}
			end := 12 // of the question's name
			for buf[end] != 0 && end < n {
				end += int(buf[end]) + 1
			}
			kind := binary.BigEndian.Uint16(buf[end+1:])
			reply := append([]byte{buf[0], buf[1], 0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, buf[12:end+5]...)
			if !known.Load() {
				reply[3] |= 3
			} else if kind == 1 {
				reply[7] = 1
				reply = append(reply, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, 127, 0, 0, 1)
			}
			_, _ = conn.WriteTo(reply, from) // else it asks again
		}
	}()
	return conn.LocalAddr().String()
}

// TestNameGone: the host's name has no address while it is down, as in many clouds.
func TestNameGone(t *testing.T) {
	var known atomic.Bool
	known.Store(true)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(draintest.Answer)}
	go func() { _ = server.Serve(l) }() // until it is closed
	t.Cleanup(func() { server.Close() })
	_, port, _ := net.SplitHostPort(l.Addr().String())
	var hold strings.Builder
	for _, state := range []string{"valid", "nx", "other", "obsolete"} {
		hold.WriteString("    hold " + state + " 300ms\n")
	}
	b := draintest.Start(t, "    server a web-7.example:"+port+" resolvers d resolve-prefer ipv4 init-addr none check inter 200ms\nresolvers d\n    nameserver n "+
		resolver(t, &known)+"\n"+hold.String()+"    timeout resolve 300ms\n    timeout retry 300ms\n")
	standing := func(want string) {
		t.Helper()
		if !polltest.Eventually(func() bool { return strings.HasPrefix(b.Standing(t), "a: admin "+want+",") }) {
			t.Fatalf("HAProxy has %s, want admin %s", b.Standing(t), want)
		}
	}
	standing("0")
	r := drain.New(configure(t, `{"haproxy": [{"socket": "`+b.Socket()+`", "servers": ["web/a"]}]}`), t.TempDir())
	out(t, r)
	known.Store(false)
	standing("40")
	if err := r.Enter(t.Context()); err == nil || !strings.Contains(err.Error(), "cannot resolve the address of") {
		t.Errorf("without an address: %v", err)
	}
	known.Store(true)
	back(t, r)
	standing("0")
}

// TestMovedBalancer: HAProxy is reached by another address when the host comes back.
func TestMovedBalancer(t *testing.T) {
	b := draintest.Start(t, "    server a unix@DIR/a\n")
	b.Serve(t, "a", http.HandlerFunc(draintest.Answer))
	dir := configure(t, `{"haproxy": [{"socket": "`+b.Socket()+`", "servers": ["web/a"]}]}`)
	r := drain.New(dir, t.TempDir())
	out(t, r)
	if err := os.Rename(b.Socket(), b.Dir+"/new"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, drain.ConfigFile), []byte(`{"haproxy": [{"socket": "`+b.Dir+`/new", "servers": ["web/a"]}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	back(t, r)
}

// TestGuestsStayInDoubt: only a plain yes lets a virtualisation host go.
func TestGuestsStayInDoubt(t *testing.T) {
	for answer, goes := range map[string]bool{
		`{}`: true, `{"stay": []}`: true, `null`: false, `{"error": "cannot reach the cluster"}`: false, `{"stays": [{"guest": "db-7"}]}`: false, `{} {}`: false, ``: false,
	} {
		program := filepath.Join(t.TempDir(), "provider")
		if err := os.WriteFile(program, []byte("#!/bin/sh\necho '"+answer+"'\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		r := drain.New(configure(t, `{"provider": "`+program+`"}`), t.TempDir())
		var err error
		for range 100 { // it runs beside
			if err = r.Leave(t.Context()); err == nil || strings.Contains(err.Error(), "answer") {
				break
			}
			time.Sleep(20 * time.Millisecond)
		}
		if is, _, _ := r.Where(t.Context()); is != goes {
			t.Errorf("%s: the host may go: %t (%v)", answer, is, err)
		}
	}
}
