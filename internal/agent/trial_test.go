package agent_test

import (
	"testing"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// TestWhatBreaksTheHostIsTakenOff at once, and nobody is asked. Of what failed before, nobody accuses it.
func TestWhatBreaksTheHostIsTakenOff(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	h.allow("r1")
	bad := h.server.publish(h.bundle(agenttest.Module{Name: "bad", Breaks: true}))
	h.server.order(h.desired(1, bad))
	h.wait(wire.PhaseFailed, 1, "the agent reverted the live patch because a health check failed: TCP: connection refused")
	if patches, err := h.kernel.Patches(); err != nil || len(patches) > 0 {
		t.Errorf("it still has %v (%v)", patches, err)
	}
	dumps := h.server.publish(h.bundle(agenttest.Module{Name: "dumps", Dumps: true}))
	h.server.order(h.desired(2, dumps))
	h.wait(wire.PhaseFailed, 2, "health check failed: shop.service dumped core 2 times since the patch was applied, and never in the day before")
	good := h.server.publish(h.bundle(agenttest.Module{Name: "good"}))
	h.server.order(h.desired(3, good))
	h.wait(wire.PhaseApplied, 3, "patch is active and stable")
}
