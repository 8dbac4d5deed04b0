package agent_test

import (
	"context"
	"errors"
	"testing"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// healthy lets a struct embed Checks, which has a method of the same name.
type healthy = agenttest.Checks

// fixedProbes is a host whose health checks always have the same outcome.
type fixedProbes struct {
	healthy
	results []probe.Result
	err     error
}

func (p fixedProbes) Probe(context.Context, string, bool) ([]probe.Result, error) {
	return p.results, p.err
}

func TestProbesThatCannotRunBlockThePatch(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.allow("r1")
	h.server.order(h.desired(1, h.server.publish(h.bundle(agenttest.Module{Name: "good"}))))
	restart := func(err error, results ...probe.Result) {
		h.stop()
		h.adjust = func(o *agent.Options) { o.Checks = fixedProbes{agenttest.Checks{Kernel: h.kernel}, results, err} }
		h.start()
	}
	restart(errors.New("no bus"))
	h.wait(wire.PhaseWaiting, 1, "its health checks cannot run: no bus")
	restart(nil, probe.Result{Name: "probes.d/shop", Failed: "permission denied", NotRun: true})
	h.wait(wire.PhaseWaiting, 1, "its health checks cannot run: probes.d/shop: permission denied")
	h.hasModules()
	restart(nil, probe.Result{Name: "probes.d/shop", Failed: "exit status 1"})
	h.wait(wire.PhaseApplied, 1, "patch is active")
}
