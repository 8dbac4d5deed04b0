package edge

import (
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/afloat-project/afloat/internal/base/quota"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// TestTicketIn: whatever comes instead of a ClientHello, it has no ticket and does no harm.
func TestTicketIn(t *testing.T) {
	here, there := net.Pipe()
	defer here.Close()
	go func() { _ = tls.Client(there, &tls.Config{ServerName: "afloat"}).Handshake() }() // nobody answers
	hello := make([]byte, 4096)
	n, err := here.Read(hello)
	if err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		sent := append(slices.Clone(hello[:rapid.IntRange(0, n).Draw(t, "cut")]), rapid.SliceOf(rapid.Byte()).Draw(t, "more")...)
		for range rapid.IntRange(0, 4).Draw(t, "flips") {
			if len(sent) > 0 {
				sent[rapid.IntRange(0, len(sent)-1).Draw(t, "at")] = rapid.Byte().Draw(t, "to")
			}
		}
		if got := ticketIn(sent); len(got) > len(sent) {
			t.Fatalf("a ticket of %d bytes", len(got))
		}
	})
}

func TestRegularsAreBounded(t *testing.T) {
	r := newRegulars()
	r.add("over", time.Now().Add(-time.Second))
	for i := range mostRegulars + 10 {
		r.add(fmt.Sprint(i), time.Now().Add(time.Hour))
	}
	if n := len(r.until); n != mostRegulars || !r.has(fmt.Sprint(mostRegulars+9)) || r.has("over") {
		t.Errorf("%d are kept; the last one: %v, one that is over: %v", n, r.has(fmt.Sprint(mostRegulars+9)), r.has("over"))
	}
}

// TestSignedInBrowserIsNoStranger: it gets in although strangers at its address have used up everything.
func TestSignedInBrowserIsNoStranger(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	check(t, err)
	defer root.Close()
	identity, err := enrol.Load(root)
	check(t, err)
	s, err := Open(Config{NATSListen: "127.0.0.1:0", Log: slog.New(slog.DiscardHandler), Strangers: quota.New(quota.Rate{Burst: 10})}, identity, t.TempDir())
	check(t, err)
	defer s.NATS.Close()
	conf := s.TLS()
	shake := func(client *tls.Config) (mark string, err error) {
		here, there := net.Pipe()
		c := &visitor{Conn: addressed{there}, hello: []byte{}}
		done := make(chan error, 1)
		go func() {
			server := tls.Server(c, conf)
			err := server.Handshake()
			if err == nil {
				_, err = server.Write([]byte("x")) // a ticket is read with what follows
			}
			done <- err
			there.Close()
		}()
		client.InsecureSkipVerify = true
		_, err = io.ReadAll(tls.Client(here, client))
		here.Close()
		<-done //nolint:errcheck // the client has the result
		return c.mark, err
	}
	browsers := [2]*tls.Config{}
	marks := [2]string{}
	for i := range browsers {
		browsers[i] = &tls.Config{ServerName: "afloat", ClientSessionCache: tls.NewLRUClientSessionCache(1)}
		var err error
		marks[i], err = shake(browsers[i])
		check(t, err)
	}
	for s.Grants("192.0.2.1:1") {
	}
	s.regulars.add(marks[0], time.Now().Add(time.Hour))
	for range 3 {
		if again, err := shake(browsers[0]); err != nil || again != marks[0] {
			t.Fatalf("who has signed in pays for strangers: %v; its mark is %q, was %q", err, again, marks[0])
		}
	}
	if _, err := shake(browsers[1]); err == nil {
		t.Error("a browser in which nobody has signed in was served")
	}
	if _, err := shake(&tls.Config{}); err == nil {
		t.Error("a stranger was served")
	}
	s.regulars.add(marks[0], time.Now().Add(-time.Second))
	if _, err := shake(browsers[0]); err == nil {
		t.Error("a browser was served whose session is over")
	}

}

// addressed comes from one address.
type addressed struct{ net.Conn }

func (addressed) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1} }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
