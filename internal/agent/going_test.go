package agent_test

import (
	"testing"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// A host that goes down in order has a last word, which says whether it will be
// back. A mere stop of the agent is none, and a host that is up takes it back.
func TestLastWord(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	h.allow("r1")
	one := h.server.publish(h.bundle(agenttest.Module{Name: "one"}))
	h.server.order(h.desired(1, one))
	h.wait(wire.PhaseApplied, 1, "patch is active and stable")
	for _, going := range []wire.Going{"", wire.GoingReboot, "", wire.GoingOff} {
		must(t, h.kernel.GoDown(going))
		h.stop()
		var last wire.Report
		h.server.locked(func() { all := h.server.reports[h.id]; last = all[len(all)-1] })
		if last.Going != going || len(last.Live) != 1 || last.Live[0].Bundle != one {
			t.Errorf("going %q: the last report is %+v", going, last)
		}
		must(t, h.kernel.GoDown(""))
		stopped, err := h.kernel.Uptime() // a report of the stopped agent may still be on its way
		must(t, err)
		h.start()
		h.server.wait(h.id, "no going", func(r wire.Report) bool {
			return r.Seq > last.Seq && r.UptimeS > stopped.Seconds() && r.Going == "" && r.Phase == wire.PhaseApplied
		})
	}
}
