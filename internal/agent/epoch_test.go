package agent_test

import (
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// TestServerThatFellBehind: a host refuses the orders of a server that was
// restored from a backup, shows it the order that proves its epoch, and takes
// its orders again once root at the host says so, with its permits.
func TestServerThatFellBehind(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	one := h.server.publish(h.bundle(agenttest.Module{Name: "one"}))
	d := h.desired(7, "")
	d.Epoch = 5
	h.server.order(d)
	h.server.permit(h.id, wire.Permit{Rollout: "r1", Epoch: 5, Seq: 1, TTL: time.Minute})
	h.wait(wire.PhaseIdle, 7, "")
	h.server.order(h.desired(2, one))
	h.server.wait(h.id, "a refusal", func(r wire.Report) bool { return len(r.Refusals) > 0 })
	var shown wire.OrdersRequest
	polltest.Until(t, "the host to show its accepted orders", func() bool {
		h.server.locked(func() { shown = h.server.shown[h.id] })
		return shown.Accepted != nil
	})
	proof, err := wire.OpenDesired(h.server.identity.OrdersKey().Public().(ed25519.PublicKey), *shown.Accepted, h.id)
	if err != nil || proof.Epoch != 5 {
		t.Errorf("the host shows %+v, %v", proof, err)
	}
	must(t, disk.BeginAnew(t.Context(), h.folder.State))
	h.allow("r1") // of epoch 1
	h.wait(wire.PhaseApplied, 2, "")
	h.server.order(h.desired(1, "")) // once only
	h.server.wait(h.id, "a second refusal", func(r wire.Report) bool { return len(r.Refusals) > 0 && r.Generation == 2 })
}
