package server

import (
	"crypto/tls"
	"io"
	"net"
	"testing"

	"github.com/afloat-project/afloat/internal/base/quota"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// TestRegularsAreNoStrangers: whoever has a key gets in although
// strangers at their address have used up everything.
func TestRegularsAreNoStrangers(t *testing.T) {
	s := start(t, t.TempDir(), func(c *Config) { c.strangers = quota.New(quota.Rate{Burst: 10}) })
	conf := s.TLS()
	shake := func(client *tls.Config) (err error) {
		here, there := net.Pipe()
		done := make(chan error, 1)
		go func() {
			server := tls.Server(addressed{there}, conf)
			err := server.Handshake()
			if err == nil {
				_, err = server.Write([]byte("x"))
			}
			done <- err
			there.Close()
		}()
		client.InsecureSkipVerify = true
		_, err = io.ReadAll(tls.Client(here, client))
		here.Close()
		<-done
		return err
	}
	for s.Grants("192.0.2.1:1") {
	}
	key, a, err := s.NewAccess(t.Context(), operator, enrol.Access{Name: "ci", Role: "viewer"}, 0)
	check(t, err)
	holder := &tls.Config{NextProtos: []string{enrol.Greeting(key), "http/1.1"}}
	if err := shake(holder); err != nil {
		t.Errorf("who has a key pays for strangers: %v", err)
	}
	other := key
	other.Secret += "x"
	if err := shake(&tls.Config{NextProtos: []string{enrol.Greeting(other)}}); err == nil {
		t.Error("a forged key was served")
	}
	check(t, s.RevokeAccess(t.Context(), operator, a.ID))
	if err := shake(holder); err == nil {
		t.Error("a revoked key was served")
	}
	if _, err := s.Opened(key); err == nil {
		t.Error("a revoked key opens")
	}
}

// addressed comes from one address.
type addressed struct{ net.Conn }

func (addressed) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1} }
