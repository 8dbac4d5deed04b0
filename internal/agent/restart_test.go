package agent_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// ableToRestart is a host whose units can be restarted, and not the host itself.
func ableToRestart(t *testing.T) (*testHost, agenttest.Units) {
	h := joined(t, startServer(t), newPublisher(t))
	units := agenttest.Units{Kernel: h.kernel}
	h.units = units
	h.start()
	h.server.wait(h.id, "that it can restart units", func(r wire.Report) bool { return slices.Contains(r.Abilities, wire.ActionRestart) })
	h.allow("r1")
	return h, units
}

func (h *testHost) restartUnit(generation uint64, name string) {
	d := h.desired(generation, "")
	d.Action, d.Nonce, d.Restart = wire.ActionRestart, "restart-"+name, name
	h.server.order(d)
}

func (h *testHost) runs(u agenttest.Units, want int) {
	h.t.Helper()
	if n, err := u.Runs(); n != want || err != nil {
		h.t.Errorf("units were started %d times (%v), want %d", n, err, want)
	}
}

// TestRestartsAUnit out of rotation, once.
func TestRestartsAUnit(t *testing.T) {
	t.Parallel()
	h, units := ableToRestart(t)
	log := filepath.Join(t.TempDir(), "log")
	for _, name := range []string{"drain.d/10-say", "return.d/10-say"} {
		path := filepath.Join(h.folder.Config, name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		must(t, os.WriteFile(path, []byte("#!/bin/sh\necho "+name+" >>"+log+"\n"), 0o755))
	}
	h.restartUnit(1, "web.service")
	h.server.wait(h.id, "that it is done", func(r wire.Report) bool {
		return r.Phase == wire.PhaseApplied && r.Nonce == "restart-web.service" && !r.Out && r.Boot == "boot-1"
	})
	h.runs(units, 2)
	if got, err := os.ReadFile(log); err != nil || string(got) != "drain.d/10-say\nreturn.d/10-say\n" {
		t.Errorf("the hooks ran as %q (%v)", got, err)
	}

	must(t, units.Kill("web.service")) // which is its owner's business now
	out := h.desired(2, "")
	out.Out = true
	h.server.order(out)
	h.server.wait(h.id, "that it is out", func(r wire.Report) bool { return r.Generation == 2 && r.Out })
	h.server.order(h.desired(3, ""))
	h.server.wait(h.id, "that it is back", func(r wire.Report) bool { return r.Generation == 3 && !r.Out && r.Phase == wire.PhaseIdle })
}

// TestNotAgainAfterALostJournal: the server knows that it was done, and the host does not.
func TestNotAgainAfterALostJournal(t *testing.T) {
	t.Parallel()
	h, units := ableToRestart(t)
	d := h.desired(1, "")
	d.Action, d.Nonce, d.Restart, d.Acted = wire.ActionRestart, "n", "web.service", true
	h.server.order(d)
	h.server.wait(h.id, "that it is done", func(r wire.Report) bool { return r.Phase == wire.PhaseApplied && r.Nonce == "n" })
	h.runs(units, 1)
}

func TestUnitThatDoesNotComeBack(t *testing.T) {
	t.Parallel()
	h, units := ableToRestart(t)
	must(t, units.Kill("web.service"))
	h.restartUnit(1, "web.service")
	if r := h.wait(wire.PhaseFailed, 1, "cannot restart web.service"); !strings.Contains(r.Reason, "failed to restart: cannot bind port 80") || !r.Out {
		t.Errorf("report is %+v", r)
	}
	h.server.order(h.desired(2, "")) // as the server does for one that has failed
	h.server.wait(h.id, "that it stays out", func(r wire.Report) bool {
		return r.Generation == 2 && r.Out && strings.Contains(r.Reason, "cannot return to rotation")
	})
}

// TestAgentEndsInARestart before it knows whether that was done: the next one finds out,
// and does not restart the unit again. Nor does it after a boot.
func TestAgentEndsInARestart(t *testing.T) {
	t.Parallel()
	for _, boots := range []bool{false, true} {
		h, units := ableToRestart(t)
		must(t, units.Stick(true))
		h.restartUnit(1, "web.service")
		h.server.wait(h.id, "that it has begun", func(r wire.Report) bool {
			n, err := units.Runs()
			return n == 2 && err == nil
		})
		if boots {
			must(t, h.kernel.GoDown(wire.GoingReboot))
		}
		h.stop()
		want := 2
		if boots {
			must(t, h.kernel.Reboot())
			want++
		}
		must(t, units.Stick(false))
		h.start()
		h.allow("r1")
		h.server.wait(h.id, "that it is done", func(r wire.Report) bool {
			return r.Phase == wire.PhaseApplied && r.Nonce == "restart-web.service" && !r.Out
		})
		h.runs(units, want)
	}
}

func TestSomebodyObjectsToARestart(t *testing.T) {
	t.Parallel()
	h, units := ableToRestart(t)
	must(t, agenttest.Checks{Kernel: h.kernel}.Object("packages are being installed"))
	h.restartUnit(1, "web.service")
	if r := h.wait(wire.PhaseWaiting, 1, "cannot restart web.service yet: packages are being installed"); r.Out {
		t.Error("it is out of rotation, and waits")
	}
	h.runs(units, 1)
}

// TestReportsItsUpdates, and how long its boot took.
func TestReportsItsUpdates(t *testing.T) {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	h.start()
	h.server.wait(h.id, "what it waits for", func(r wire.Report) bool {
		return slices.Equal(r.Pending.Reboot, []string{"libc6"}) && slices.Equal(r.Pending.Restart, []string{"web.service"}) && r.BootS == 41
	})
}
