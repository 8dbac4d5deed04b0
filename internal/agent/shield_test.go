package agent_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/host/modprobe"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// ableToShield is a host with a few modules, of which tipc and xfs are loaded.
func ableToShield(t *testing.T) *testHost {
	h := joined(t, startServer(t), newPublisher(t))
	h.modprobe = &modprobe.Host{Root: t.TempDir()}
	h.limits.Actions.Count = 20
	id, err := h.kernel.Kernel()
	must(t, err)
	index := "lib/modules/" + id.Release + "/modules."
	for name, text := range map[string]string{
		"proc/modules": "tipc 1 0 - Live 0x0\nxfs 1 0 - Live 0x0\n",
		index + "dep": "kernel/net/rds/rds.ko.xz:\nkernel/net/tipc/tipc.ko:\nkernel/fs/xfs/xfs.ko:\nkernel/net/a/bus.ko:\nkernel/net/a/pre.ko:\n" +
			"kernel/net/a/lib-a.ko:\nkernel/drivers/net/nic.ko: kernel/net/a/lib-a.ko\n",
		index + "alias":   "alias net-pf-21 rds\nalias virtio:d00000009v* bus\n",
		index + "softdep": "softdep xfs pre: pre\n",
	} {
		file := filepath.Join(h.modprobe.Root, name)
		must(t, os.MkdirAll(filepath.Dir(file), 0o755))
		must(t, os.WriteFile(file, []byte(text), 0o644))
	}
	h.start()
	h.server.wait(h.id, "that it can block modules", func(r wire.Report) bool { return r.Can(wire.ActionShield) })
	h.allow("r1")
	return h
}

func (h *testHost) shield(generation uint64, order string) {
	d := h.desired(generation, "")
	d.Action, d.Nonce, d.Shield = wire.ActionShield, fmt.Sprint("n", generation), order
	h.server.order(d)
}

// blocks waits until the host says in a generation that it blocks a module or none, and looks itself.
func (h *testHost) blocks(generation uint64, want bool) {
	h.t.Helper()
	h.server.wait(h.id, fmt.Sprint("blocks: ", want), func(r wire.Report) bool {
		return r.Generation == generation && r.Shield != nil && len(r.Shield.Blocked) > 0 == want && !r.Out
	})
	if text, _ := os.ReadFile(filepath.Join(h.modprobe.Root, modprobe.File)); strings.Contains(string(text), "\ninstall ") != want {
		h.t.Errorf("modprobe is told %q", text)
	}
}

func TestStolenServerBlocksNothingVital(t *testing.T) {
	t.Parallel()
	h := ableToShield(t)
	generation := uint64(0)
	for order, why := range map[string]string{
		"rds,xfs/0": "xfs cannot be blocked", "nic/0": "nic cannot be blocked", "bus/0": "bus cannot be blocked", "lib_a/0": "nic.ko depends on it",
		"pre/0": "xfs is loaded", "tipc/0": "tipc is loaded", "net_pf_21/0": "has no module", "rds/1": "only 0d of module usage history",
	} {
		generation++
		h.shield(generation, "r1/"+order+"/")
		h.wait(wire.PhaseFailed, generation, why)
		h.blocks(generation, false)
	}
}

// TestBlockFollowsTheFix: it is back when the fix comes off, though the server says it is lifted.
func TestBlockFollowsTheFix(t *testing.T) {
	t.Parallel()
	h := ableToShield(t)
	h.shield(1, "r1/not_installed,rds/0/fixed")
	r := h.wait(wire.PhaseApplied, 1, "")
	h.blocks(1, true)
	d := h.desired(2, h.server.publish(h.bundle(agenttest.Module{Name: "fix"})))
	d.Lift = &wire.Lift{Fixed: map[string][]string{"r1": {"rds"}}, Kernel: r.Kernel.BuildID, Live: d.Live}
	h.server.order(d)
	h.blocks(2, false)
	d.Generation, d.Live = 3, ""
	h.server.order(d)
	h.blocks(3, true)
}

func TestFailedProbesLiftTheBlock(t *testing.T) {
	t.Parallel()
	h := ableToShield(t)
	id, err := h.kernel.Kernel()
	must(t, err)
	must(t, agenttest.Checks{Kernel: h.kernel}.Sicken(id.Release))
	h.shield(1, "r1/rds/0/")
	h.server.wait(h.id, "that it has lifted the block", func(r wire.Report) bool {
		return strings.Contains(r.Reason, "health check failed") && r.Shield != nil && len(r.Shield.Orders) == 0
	})
}
