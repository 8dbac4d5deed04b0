package server

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// measure sends a reading, which may be nil, and returns what the server asks for next.
func (g *guest) measure(t *testing.T, u *wire.Usage) wire.Measure {
	t.Helper()
	body, err := json.Marshal(wire.OrdersRequest{Usage: u})
	check(t, err)
	m, err := g.nc.RequestMsg(&nats.Msg{Subject: wire.OrdersSubject(g.id), Header: nats.Header{wire.HeaderProtocol: {"6"}}, Data: body}, 20*time.Second)
	check(t, err)
	var o wire.Orders
	check(t, wire.Decode(m.Data, &o))
	return o.Measure
}

func TestReadingsTravelWithRequestsForOrders(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	hosts := []*guest{s.readyToPatch(t), s.join(t, enrol.TokenOptions{Mode: fleet.ModeAct})}
	hosts[1].say(t, nil)
	if got := hosts[0].measure(t, nil); got != (wire.Measure{}) {
		t.Fatalf("an idle host is asked for %+v", got)
	}
	id, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: "name: p\ntarget: {live: p}\nwaves: [{size: 1, soak: 1h}, {size: 100%}]\n"})
	check(t, err)
	for _, g := range hosts { // the canary, and the host that it is compared with
		polltest.Until(t, "a request for a baseline", func() bool { return g.measure(t, nil) == wire.Measure{Every: time.Minute, Baseline: true} })
		if got := g.measure(t, &wire.Usage{Units: map[string]wire.Counters{"a\x1b[2J": {}}}); !got.Baseline {
			t.Error("the server took a reading with an invalid unit name")
		}
		if got := g.measure(t, &wire.Usage{Boot: "boot-1", Uptime: time.Hour}); got != (wire.Measure{Every: time.Minute}) {
			t.Errorf("after its baseline, the host is asked for %+v", got)
		}
	}
	_, err = s.Command(t.Context(), operator, state.Command{Verb: state.Abort, Rollout: id, Reason: "a test"})
	check(t, err)
	polltest.Until(t, "the measuring to end", func() bool { return hosts[0].measure(t, nil) == wire.Measure{} })
}
