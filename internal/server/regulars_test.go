package server

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/quota"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// caller is a connection as the pages' listener has it: it keeps what came first, and its mark.
type caller struct {
	net.Conn
	hello []byte
	mark  string
}

func (c *caller) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.hello = append(c.hello, b[:n]...)
	return n, err
}

func (c *caller) Hello() []byte              { return c.hello }
func (c *caller) Marked(mark string, _ bool) { c.mark = mark }

// TestRegularsAreNoStrangers: a browser in which somebody has signed in, and whoever has a key, get in although
// strangers at their address have used up everything.
func TestRegularsAreNoStrangers(t *testing.T) {
	s := start(t, t.TempDir(), func(c *Config) { c.strangers = quota.New(quota.Rate{Burst: 10}) })
	conf := s.TLS()
	shake := func(client *tls.Config) (mark string, err error) {
		here, there := net.Pipe()
		c := &caller{Conn: addressed{there}}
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
		<-done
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
	s.Regular(marks[0], time.Now().Add(time.Hour))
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
	s.Regular(marks[0], time.Now().Add(-time.Second))
	if _, err := shake(browsers[0]); err == nil {
		t.Error("a browser was served whose session is over")
	}

	key, a, err := s.NewAccess(t.Context(), operator, enrol.Access{Name: "ci", Role: "viewer"}, 0)
	check(t, err)
	holder := &tls.Config{NextProtos: []string{enrol.Greeting(key), "http/1.1"}}
	if _, err := shake(holder); err != nil {
		t.Errorf("who has a key pays for strangers: %v", err)
	}
	other := key
	other.Secret += "x"
	if _, err := shake(&tls.Config{NextProtos: []string{enrol.Greeting(other)}}); err == nil {
		t.Error("a forged key was served")
	}
	check(t, s.RevokeAccess(t.Context(), operator, a.ID))
	if _, err := shake(holder); err == nil {
		t.Error("a revoked key was served")
	}
	if _, err := s.Opened(key); err == nil {
		t.Error("a revoked key opens")
	}
}

// addressed comes from one address.
type addressed struct{ net.Conn }

func (addressed) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1} }
