package server

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// A stop answers the requests that waited for a hung event loop, but their hosts may have given up on them.
func TestStopDoesNotCountAnAbandonedRequest(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), nil)
	g := s.join(t, enrol.TokenOptions{Mode: fleet.ModeAct})
	g.say(t, nil)
	g.orders(t)

	hung, release := make(chan struct{}), make(chan struct{})
	defer close(release)
	go func() { _ = s.loop.Post(t.Context(), func() { close(hung); <-release }) }()
	<-hung
	if _, err := g.nc.Request(wire.OrdersSubject(g.id), nil, 2*time.Second); err == nil {
		t.Fatal("the hung event loop answered")
	}
	g.nc.Close()

	got, err := s.StopAll(t.Context(), operator, "drill")
	if err != nil || got.Told != 0 || got.Of != 1 || !slices.Equal(got.Silent, []string{"guest"}) {
		t.Errorf("got %+v, %v; want 0 of 1 hosts, and guest as silent", got, err)
	}
}

// Without these fields an agent announces its lists in an older form, which a stopped server cannot fetch.
func TestStopKeepsTheFormOfLists(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), nil)
	g := s.join(t, enrol.TokenOptions{Mode: fleet.ModeAct})
	g.orders(t)
	if _, err := s.StopAll(t.Context(), operator, "drill"); err != nil {
		t.Fatal(err)
	}
	request := nats.NewMsg(wire.OrdersSubject(g.id))
	request.Header.Set(wire.HeaderProtocol, strconv.Itoa(wire.Protocol))
	m, err := g.nc.RequestMsg(request, 20*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	var o wire.Orders
	if err := wire.Decode(m.Data, &o); err != nil || !o.Origins || !o.Binaries {
		t.Errorf("origins: %t, binaries: %t, error: %v; want both", o.Origins, o.Binaries, err)
	}
}
