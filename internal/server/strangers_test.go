package server

import (
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/afloat-project/afloat/internal/base/quota"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

func TestAddressRunsOutOfHandshakes(t *testing.T) {
	s := start(t, t.TempDir(), func(c *Config) { c.strangers = quota.New(quota.Rate{Burst: 10}) })
	shake := func(protocols ...string) error {
		l, err := tls.Listen("tcp", "127.0.0.1:0", s.TLS())
		check(t, err)
		defer l.Close()
		go func() {
			if c, err := l.Accept(); err == nil {
				_ = c.(*tls.Conn).Handshake() // the other side tells
				c.Close()
			}
		}()
		c, err := tls.Dial("tcp", l.Addr().String(), &tls.Config{RootCAs: s.identity.CA().Pool(), NextProtos: protocols})
		if err == nil {
			c.Close()
		}
		return err
	}
	check(t, shake())
	for s.Grants("127.0.0.1:1") {
	}
	if shake() == nil {
		t.Error("a stranger who used up everything was served")
	}
	pair, err := nkeys.CreateUser()
	check(t, err)
	hello, err := wire.Hello(pair)
	check(t, err)
	if shake(hello) == nil {
		t.Error("a stranger who calls himself a host was served")
	}
	key, err := pair.PublicKey()
	check(t, err)
	s.Belongs(enrol.Registration{Host: "h", NKey: key})
	if err := shake(hello); err != nil {
		t.Errorf("a host pays for strangers at its address: %v", err)
	}
	if !s.Grants("192.0.2.9:1") {
		t.Error("another address pays for it")
	}
	s.Proven("127.0.0.1:2")
	check(t, shake())
}

// TestHostsComeBackAtOnce lets many hosts reconnect from one address that has
// next to no credit left: each proof makes room for the next.
func TestHostsComeBackAtOnce(t *testing.T) {
	const n = 40 // as many as a busy machine lets in at once, also under the race detector
	s := start(t, t.TempDir(), nil)
	token := s.token(t, enrol.TokenOptions{Uses: n})
	guests := make([]*guest, n)
	for i := range guests {
		pair, err := nkeys.CreateUser()
		check(t, err)
		reply, err := s.ask(t, token, pair, nil)
		check(t, err)
		guests[i] = &guest{id: reply.Host, pair: pair, reply: reply}
	}
	for s.Grants("127.0.0.1:1") {
	}
	conf := &tls.Config{RootCAs: s.identity.CA().Pool()}
	var all sync.WaitGroup
	for _, g := range guests {
		all.Go(func() {
			up := make(chan struct{})
			nc, err := nats.Connect(s.url(t), nats.Secure(conf), nats.CustomInboxPrefix(wire.InboxPrefix(g.id)),
				nats.UserJWT(func() (string, error) { return g.reply.JWT, nil }, g.pair.Sign), nats.Timeout(10*time.Second),
				nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1), nats.ReconnectJitter(0, 0),
				nats.CustomReconnectDelay(func(n int) time.Duration { // as agents do
					d := min(30*time.Second, 250*time.Millisecond<<min(max(n-1, 0), 10))
					return d/2 + rand.N(d/2)
				}),
				nats.ConnectHandler(func(*nats.Conn) { close(up) }))
			if err != nil {
				t.Error(err)
				return
			}
			defer nc.Close()
			select {
			case <-up:
			case <-time.After(60 * time.Second):
				t.Errorf("host %s did not come back", g.id)
				return
			}
			if _, err := nc.Request(wire.OrdersSubject(g.id), nil, 20*time.Second); err != nil {
				t.Errorf("host %s has no orders: %v", g.id, err)
			}
		})
	}
	all.Wait()
}

func TestStrangersDoNotHideHosts(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	g := s.join(t, enrol.TokenOptions{})
	for i := range 11_000 { // more than the recorder remembers
		s.Refuse(t.Context(), audit.StrangerActor(fmt.Sprintf("10.0.%d.%d", i/250, i%250)), "host.join", fmt.Sprint("token ", i), "no")
	}
	if err := g.nc.Publish("afloat.log.events", nil); err != nil {
		t.Fatal(err)
	}
	s.trail(t, "nats.publish", func(r audit.Record) bool { return r.Who.Name == string(g.id) })
	s.trail(t, "audit.muted", func(r audit.Record) bool { return r.Who.Kind == audit.ActorStranger })
	records, err := s.Audit(t.Context(), 0, 10000)
	if err != nil {
		t.Fatal(err)
	}
	if len(records) > 250 {
		t.Errorf("%d records", len(records))
	}
}
