package agent_test

import (
	"sync/atomic"
	"testing"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/wire"
)

type servingChecks struct {
	healthy
	guests *atomic.Bool
}

func (c servingChecks) Serving() (*peers.Serving, error) {
	return &peers.Serving{Listeners: []peers.Listener{{Program: "nginx"}}, Guests: c.guests.Load()}, nil
}

// A new container changes no service, so the stamp of the services stays the same.
func TestReportFollowsWhatTheHostServes(t *testing.T) {
	t.Parallel()
	h, guests := joined(t, startServer(t), newPublisher(t)), new(atomic.Bool)
	h.units = agenttest.Units{Kernel: h.kernel}
	h.adjust = func(o *agent.Options) { o.Checks = servingChecks{agenttest.Checks{Kernel: h.kernel}, guests} }
	h.start()
	h.server.wait(h.id, "that it is no quorum", func(r wire.Report) bool { return r.Services != nil && r.Services.Serving.Quorum() == peers.NoQuorum })

	guests.Store(true)
	h.allow("r1")
	h.restartUnit(1, "web.service")
	h.server.wait(h.id, "that it runs a guest", func(r wire.Report) bool { return r.Services != nil && r.Services.Serving.Guests })
}
