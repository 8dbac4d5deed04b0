package agent_test

import (
	"sync/atomic"
	"testing"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestQuorumMemberReportsItsHealth(t *testing.T) {
	t.Parallel()
	h, _ := ableToRestart(t)
	var broken atomic.Bool
	checks := checkedService(t, broken.Load)
	monitor := func(context string) {
		signed, err := wire.Sign(h.server.identity.OrdersKey(), context, wire.Monitor{Host: h.id, Checks: checks})
		must(t, err)
		h.server.locked(func() { h.server.monitor = &signed })
		h.server.order(h.desired(1, ""))
	}
	monitor(wire.ContextPermit)
	h.server.wait(h.id, "the refusal", func(r wire.Report) bool { return len(r.Refusals) > 0 && r.Health == wire.HealthUnchecked })
	monitor(wire.ContextMonitor)
	h.server.wait(h.id, "a pass", func(r wire.Report) bool { return r.Health == wire.HealthPassing })
	broken.Store(true)
	h.server.wait(h.id, "a failure", func(r wire.Report) bool { return r.Health == wire.HealthFailing })
	h.server.locked(func() { h.server.monitor = nil })
	h.server.order(h.desired(2, ""))
	h.server.wait(h.id, "the end", func(r wire.Report) bool { return r.Generation == 2 && r.Health == wire.HealthUnchecked })
}
