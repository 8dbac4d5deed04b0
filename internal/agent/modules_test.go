package agent_test

import (
	"testing"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// TestOnlyTheKernelsOwnModules: a live patch for ext9 waits for no host whose ext9 is somebody else's.
func TestOnlyTheKernelsOwnModules(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	must(t, h.kernel.SetBuild("ext9", "bb", false))
	h.start()
	h.allow("r1")
	one := h.server.publish(h.bundle(agenttest.Module{Name: "one"}, func(m *bundle.Manifest) {
		m.Modules = []bundle.PatchedModule{{Name: "ext9", BuildID: "aa"}}
	}))
	h.server.order(h.desired(1, one))
	h.wait(wire.PhaseRefused, 1, "a different build of module")
	must(t, h.kernel.SetBuild("ext9", "aa", true))
	h.wait(wire.PhaseApplied, 1, "patch is active and stable")
	must(t, h.kernel.SetBuild("ext9", "bb", true))
	r := h.wait(wire.PhaseFailed, 1, "a different build of module")
	if len(r.Live) > 0 {
		t.Errorf("it is still on: %+v", r.Live)
	}
}

func TestPartialFix(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	must(t, h.kernel.SetOutOfTree(map[string][]string{"user": {"printk", "pull"}, "other": {"printk"}, "manual": nil}))
	h.start()
	h.allow("r1")
	one := h.server.publish(h.bundle(agenttest.Module{Name: "one"}, func(m *bundle.Manifest) {
		m.Evidence.Ledger = []bundle.Difference{
			bundle.OldExport{Owner: "vmlinux", Name: "pull"}.Difference(), bundle.OldExport{Owner: "unloaded", Name: "count"}.Difference(),
		}
	}))
	h.server.order(h.desired(1, one))
	const want = "out-of-tree module manual, whose file cannot be read, may use the unpatched pull; out-of-tree module user uses the unpatched pull"
	if got := h.wait(wire.PhaseApplied, 1, "").Live[0].Partial; got != want {
		t.Errorf("partial %q, want %q", got, want)
	}
	must(t, h.kernel.SetOutOfTree(map[string][]string{"other": {"printk"}}))
	h.server.order(h.desired(2, one))
	if got := h.wait(wire.PhaseApplied, 2, "").Live[0].Partial; got != "" {
		t.Errorf("still partial without the users: %s", got)
	}
}
