package agent_test

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// The server attributes a crash when it first sees it. That first report must therefore name the
// patch that was unloaded in the same boot, even if the server is slow to state its protocol.
func TestFirstReportOfACrashIsComplete(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	h := joined(t, s, newPublisher(t))
	h.start()
	h.allow("r1")
	one, two := s.publish(h.bundle(agenttest.Module{Name: "one"})), s.publish(h.bundle(agenttest.Module{Name: "two"}))
	s.order(h.desired(1, one))
	h.wait(wire.PhaseApplied, 1, "patch is active and stable")
	s.order(h.desired(2, two))
	h.wait(wire.PhaseApplied, 2, "patch is active and stable")
	h.stop()
	must(t, h.kernel.Panic("Kernel panic - not syncing"))

	s.slow.Store(true)
	h.start()
	hasCrash := func(r wire.Report) bool { return len(r.Crashes) > 0 }
	s.wait(h.id, "a crash", hasCrash)
	s.locked(func() {
		reports := s.reports[h.id]
		if crash := reports[slices.IndexFunc(reports, hasCrash)].Crashes[0]; crash.Off != one {
			t.Errorf("the first report of the crash has off=%q, want %s", crash.Off, one)
		}
	})
}
