package agent_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/configtest"
	"github.com/afloat-project/afloat/internal/model/restart"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestRestartsAListInOneOrder(t *testing.T) {
	t.Parallel()
	h, units := ableToRestart(t)
	order := func(generation uint64, nonce string) {
		d := h.desired(generation, "")
		d.Order(wire.ActionServices, "api.service,web.service", nonce)
		h.server.order(d)
	}
	order(1, "first")
	h.server.wait(h.id, "that it is done", func(r wire.Report) bool { return r.Phase == wire.PhaseApplied && r.Nonce == "first" && !r.Out })
	h.runs(units, 3) // the boot, and both units

	must(t, units.Kill("web.service"))
	order(2, "second")
	h.server.wait(h.id, "that the second unit failed", func(r wire.Report) bool {
		return r.Phase == wire.PhaseFailed && strings.Contains(r.Reason, "unit web.service")
	})
}

// staleServices is a host on which two services run old code.
type staleServices struct {
	inner
	misconfigured []string
}

func (staleServices) Services(context.Context, restart.Rules, time.Time) ([]restart.Service, error) {
	return []restart.Service{{Unit: "api.service", Stale: restart.ByFile}, {Unit: "web.service", Stale: restart.ByFile}}, nil
}

func (c staleServices) TestConfigurations(_ context.Context, _ string, units []string) (failed []configtest.Failure, err error) {
	for _, name := range units {
		if slices.Contains(c.misconfigured, name) {
			failed = append(failed, configtest.Failure{Unit: name, Detail: "unknown directive"})
		}
	}
	return failed, nil
}

func TestRestartNeededSparesOnlyMisconfiguredServices(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		misconfigured, restarted []string
		code                     reason.Code
	}{
		"one": {[]string{"web.service"}, []string{"api.service"}, ""},
		"all": {[]string{"api.service", "web.service"}, nil, reason.ConfigTestFailed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := joined(t, startServer(t), newPublisher(t))
			units := agenttest.Units{Kernel: h.kernel}
			h.units = units
			h.adjust = func(o *agent.Options) { o.Checks = staleServices{agenttest.Checks{Kernel: h.kernel}, c.misconfigured} }
			h.start()
			h.allow("r1")
			d := h.desired(1, "")
			d.Order(wire.ActionServices, wire.Needed, "needed")
			h.server.order(d)
			r := h.server.wait(h.id, "that the order has ended", func(r wire.Report) bool {
				return r.Phase == wire.PhaseRefused || r.Restarts != nil
			})
			var restarted []string
			if r.Restarts != nil {
				restarted = r.Restarts.Outcome.Restart
			}
			if r.Code != c.code || !slices.Equal(restarted, c.restarted) {
				t.Errorf("restarted %v with code %q (%s), want %v with %q", restarted, r.Code, r.Reason, c.restarted, c.code)
			}
			h.runs(units, 1+len(c.restarted))
		})
	}
}
