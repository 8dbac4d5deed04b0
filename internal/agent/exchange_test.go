package agent_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// ableToExchange is a host whose module can be exchanged, and nothing else.
func ableToExchange(t *testing.T) (*testHost, agenttest.Modules) {
	h := joined(t, startServer(t), newPublisher(t))
	modules := agenttest.Modules{Kernel: h.kernel}
	h.modules = func(agent.Folder) executor.Modules { return modules }
	h.start()
	h.server.wait(h.id, "that it can exchange modules", func(r wire.Report) bool { return slices.Contains(r.Abilities, wire.ActionModule) })
	h.allow("r1")
	return h, modules
}

func (h *testHost) exchange(generation uint64, build string) {
	d := h.desired(generation, "")
	d.Action, d.Nonce, d.Module = wire.ActionModule, "exchange-"+build, build
	h.server.order(d)
}

func (h *testHost) inPlace(m agenttest.Modules, want string, times int) {
	h.t.Helper()
	if build, n, err := m.InPlace(); build != want || n != times || err != nil {
		h.t.Errorf("%q is in place after %d exchanges (%v), want %q after %d", build, n, err, want, times)
	}
}

// TestExchangesAModule while the host goes on with its work.
func TestExchangesAModule(t *testing.T) {
	t.Parallel()
	h, modules := ableToExchange(t)
	log := filepath.Join(t.TempDir(), "log")
	path := filepath.Join(h.folder.Config, "drain.d/10-say")
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(t, os.WriteFile(path, []byte("#!/bin/sh\necho drained >>"+log+"\n"), 0o755))
	for n, build := range []string{"lab-2", "lab-1"} {
		h.exchange(uint64(n+1), build)
		h.server.wait(h.id, "that it is done", func(r wire.Report) bool {
			return r.Phase == wire.PhaseApplied && r.Nonce == "exchange-"+build && !r.Out
		})
		h.inPlace(modules, build, n+1)
	}
	if _, err := os.Stat(log); err == nil {
		t.Error("it left rotation for that")
	}
	h.exchange(3, "broken")
	if r := h.wait(wire.PhaseFailed, 3, "cannot swap in module broken: broken failed to start, so the previous build was restored"); r.Out {
		t.Error("it is out of rotation though nothing has changed")
	}
	h.inPlace(modules, "lab-1", 2)
}

func TestModuleThatOthersUse(t *testing.T) {
	t.Parallel()
	h, modules := ableToExchange(t)
	must(t, modules.Hold("module raid1"))
	h.exchange(1, "lab-2")
	h.wait(wire.PhaseRefused, 1, "cannot swap in module lab-2: module lab-2 is in use by module raid1")
	h.inPlace(modules, "", 0)
}

// TestAgentEndsInAnExchange: the next one first ends what makes I/O wait, whatever is
// ordered now, and then carries out the order.
func TestAgentEndsInAnExchange(t *testing.T) {
	t.Parallel()
	h, modules := ableToExchange(t)
	must(t, modules.Cut(true))
	h.exchange(1, "lab-2")
	h.server.wait(h.id, "that it has begun", func(wire.Report) bool {
		waits, err := modules.Waiting()
		return waits && err == nil
	})
	h.stop()
	must(t, modules.Cut(false))
	h.start()
	h.allow("r1")
	h.server.wait(h.id, "that it is done", func(r wire.Report) bool { return r.Phase == wire.PhaseApplied && r.Nonce == "exchange-lab-2" })
	h.inPlace(modules, "lab-2", 1)
	if waits, err := modules.Waiting(); waits || err != nil {
		t.Errorf("I/O still waits (%v)", err)
	}
}
