package agent_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// list gives a publisher's list to the server, which tells its hosts.
func (h *testHost) list(w bundle.Withdrawals) []byte {
	h.t.Helper()
	file, err := bundle.SealWithdrawals(h.pub.key, w)
	must(h.t, err)
	d := h.server.publish(file)
	h.server.locked(func() { h.server.lists = []bundle.Digest{d} })
	h.server.nudge(h.id)
	return file
}

// taken waits until the journal knows a list with that counter.
func (h *testHost) taken(counter uint64) {
	h.t.Helper()
	polltest.Until(h.t, fmt.Sprint("list number ", counter), func() bool {
		j, err := disk.ReadJournal(h.folder.State)
		must(h.t, err)
		return len(j.Lists) == 1 && j.Lists[0].Counter == counter
	})
}

func TestWithdrawnByItsPublisher(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	file := h.bundle(agenttest.Module{Name: "one"})
	one := h.server.publish(file)
	h.allow("r1")
	h.server.order(h.desired(1, ""))
	h.wait(wire.PhaseIdle, 1, "")
	old := h.list(bundle.Withdrawals{Counter: 1})
	h.taken(1)
	h.list(bundle.Withdrawals{Counter: 2, Bundles: []bundle.Digest{one}})
	h.taken(2)
	h.server.order(h.desired(2, one))
	h.wait(wire.PhaseRefused, 2, "the publisher has withdrawn it")
	h.stop() // it is known after a restart, and an older list does not undo it
	earlier := h.server.publish(old)
	h.server.locked(func() { h.server.lists = []bundle.Digest{earlier} })
	h.start()
	h.server.wait(h.id, "a refused list", func(r wire.Report) bool {
		return len(r.Refusals) > 0 && strings.Contains(r.Refusals[len(r.Refusals)-1].Reason, "the host already has list 2")
	})
	h.server.order(h.desired(3, one))
	h.wait(wire.PhaseRefused, 3, "the publisher has withdrawn it")
	if _, err := agent.NewLocal(h.options()).Apply(t.Context(), file, nil); err == nil {
		t.Error("applied by hand")
	}
	if h.loads() != 0 {
		t.Errorf("%d loads", h.loads())
	}
}

// TestPublisherResetsTheEpoch: hosts that refuse a server's orders heed their publisher.
func TestPublisherResetsTheEpoch(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	d := h.desired(9, "")
	d.Epoch = 1 << 40
	h.server.order(d)
	h.wait(wire.PhaseIdle, 9, "")
	h.server.order(h.desired(2, ""))
	h.server.wait(h.id, "a refusal", func(r wire.Report) bool { return len(r.Refusals) > 0 })
	h.list(bundle.Withdrawals{Counter: 1, Resets: 1})
	h.wait(wire.PhaseIdle, 2, "")
}

func TestHeldAtItsLevel(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	made := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	one := h.server.publish(h.bundle(agenttest.Module{Name: "one"}, func(m *bundle.Manifest) { m.Created = made }))
	h.allow("r1")
	h.server.order(h.desired(1, one))
	h.wait(wire.PhaseApplied, 1, "patch is active and stable")
	h.list(bundle.Withdrawals{Counter: 1, Least: []bundle.Least{{Kernel: agenttest.DefaultID().BuildID, Created: made}}})
	h.taken(1)
	h.server.order(h.desired(2, ""))
	before := h.wait(wire.PhaseRefused, 2, "cannot revert one").Boot
	h.stop()
	must(t, h.kernel.Reboot())
	h.start()
	h.server.wait(h.id, "the live patch after a boot", func(r wire.Report) bool {
		return r.Boot != before && len(r.Live) == 1 && r.Live[0].Bundle == one && r.Live[0].Enabled
	})
	if _, err := agent.NewLocal(h.options()).Revert(t.Context(), nil); err != nil {
		t.Errorf("its owner cannot take it off: %v", err)
	}
}
