package agent_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const otherKernel = "6.1.0-56-amd64"

// ableToReboot is a host that runs, with a boot loader.
func ableToReboot(t *testing.T) (*testHost, agenttest.Boots) {
	h := joined(t, startServer(t), newPublisher(t))
	loader := agenttest.Boots{Kernel: h.kernel}
	h.boots = loader
	h.start()
	h.server.wait(h.id, "that it can reboot", func(r wire.Report) bool { return slices.Contains(r.Abilities, wire.ActionReboot) })
	h.allow("r1")
	return h, loader
}

// rebootInto orders a reboot.
func (h *testHost) rebootInto(generation uint64, release string) {
	d := h.desired(generation, "")
	d.Action, d.Nonce, d.Kernel = wire.ActionReboot, release, release
	h.server.order(d)
}

// awaitShutdown waits until the host has begun to reboot, and stops its agent.
func (h *testHost) awaitShutdown() {
	h.t.Helper()
	for h.kernel.Going(h.t.Context()) != wire.GoingReboot { // the test's own deadline ends this
		select {
		case <-h.t.Context().Done():
			h.t.Fatal("it does not go down")
		case <-time.After(10 * time.Millisecond):
		}
	}
	h.stop()
}

// goesDown waits until the host has begun to reboot, and lets it come back.
func (h *testHost) goesDown() {
	h.t.Helper()
	h.awaitShutdown()
	must(h.t, h.kernel.Reboot())
	h.start()
}

func (h *testHost) isDefault(b agenttest.Boots, want string) {
	h.t.Helper()
	if is, err := b.Default(); is != want || err != nil {
		h.t.Errorf("%s, %v boots by default, want %s", is, err, want)
	}
}

func TestRebootsIntoAnotherKernel(t *testing.T) {
	t.Parallel()
	h, loader := ableToReboot(t)
	h.rebootInto(1, otherKernel)
	h.goesDown()
	h.server.wait(h.id, "the other kernel", func(r wire.Report) bool {
		return r.Boot == "boot-2" && r.Kernel.Release == otherKernel && r.Nonce == otherKernel && !r.Out &&
			(r.Phase == wire.PhaseIdle || r.Phase == wire.PhaseReverted || r.Phase == wire.PhaseApplied)
	})
	h.isDefault(loader, otherKernel)
}

func TestKernelThatDoesNotComeUp(t *testing.T) {
	t.Parallel()
	h, loader := ableToReboot(t)
	must(t, loader.Break(otherKernel))
	h.rebootInto(1, otherKernel)
	h.goesDown()
	r := h.wait(wire.PhaseFailed, 1, "failed to boot and the host fell back to 6.1.0-55-amd64: Kernel panic in "+otherKernel)
	if r.Kernel.Release != agenttest.DefaultID().Release || len(r.Crashes) > 0 {
		t.Errorf("report is %+v", r)
	}
	h.isDefault(loader, r.Kernel.Release)
	h.server.order(h.desired(2, "")) // as the server does for one that has failed
	h.server.wait(h.id, "it is back in rotation", func(r wire.Report) bool { return r.Generation == 2 && !r.Out && r.Phase == wire.PhaseIdle })
}

func TestWhatIsInTheWayOfAReboot(t *testing.T) {
	t.Parallel()
	h, loader := ableToReboot(t)
	must(t, loader.Obstruct("/boot is full"))
	h.rebootInto(1, otherKernel)
	r := h.wait(wire.PhaseRefused, 1, "cannot reboot the host into "+otherKernel+": /boot is full")
	if r.Out || len(r.Refusals) != 1 || !strings.Contains(r.Refusals[0].Reason, "full") {
		t.Errorf("report is %+v", r)
	}
}

// TestKexec: the boot loader has no part in it, and boots the old kernel if that does not work out.
func TestKexec(t *testing.T) {
	t.Parallel()
	for _, broken := range []bool{false, true} {
		h, loader := ableToReboot(t)
		old := agenttest.DefaultID().Release
		if broken {
			must(t, loader.Break(otherKernel))
		}
		d := h.desired(1, "")
		d.Action, d.Nonce, d.Kernel, d.Kexec = wire.ActionReboot, "n", otherKernel, true
		h.server.order(d)
		h.goesDown()
		if !broken {
			h.server.wait(h.id, "the other kernel", func(r wire.Report) bool { return r.Kernel.Release == otherKernel && r.Nonce == "n" && !r.Out })
			h.isDefault(loader, otherKernel)
			continue
		}
		h.goesDown() // once more, through the firmware
		h.wait(wire.PhaseFailed, 1, "failed to boot and the host fell back to "+old)
		h.isDefault(loader, old)
	}
}

// TestLeavesRotationForAReboot: the owner's hooks are asked before the host goes down,
// and told when it is back. One that does not agree is named, and the host stays up.
func TestLeavesRotationForAReboot(t *testing.T) {
	t.Parallel()
	h, _ := ableToReboot(t)
	dir := t.TempDir()
	for name, script := range map[string]string{
		"drain.d/10-ask":   "[ -e " + dir + "/agrees ] || { echo member 3 is down; exit 1; }",
		"return.d/10-tell": "echo back >>" + dir + "/log",
	} {
		path := filepath.Join(h.folder.Config, name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		must(t, os.WriteFile(path, []byte("#!/bin/sh\n"+script+"\n"), 0o755))
	}
	h.rebootInto(1, otherKernel)
	h.wait(wire.PhaseDraining, 1, "hook drain.d/10-ask failed and will be retried: exit status 1: member 3 is down")
	must(t, os.WriteFile(filepath.Join(dir, "agrees"), nil, 0o644))
	h.stop() // the next one does not wait to ask again
	h.start()
	h.allow("r1")
	h.goesDown()
	h.server.wait(h.id, "it is back in rotation", func(r wire.Report) bool {
		return r.Boot == "boot-2" && r.Nonce == otherKernel && !r.Out && r.Phase == wire.PhaseApplied
	})
	if log, err := os.ReadFile(filepath.Join(dir, "log")); err != nil || string(log) != "back\n" {
		t.Errorf("told %q (%v) that it is back, want once", log, err)
	}
}

// TestKernelThatDoesNotProveItself: the host goes back by itself, and needs no server for that.
func TestKernelThatDoesNotProveItself(t *testing.T) {
	t.Parallel()
	for _, why := range []string{"the service does not answer", "the server is unreachable"} {
		t.Run(why, func(t *testing.T) {
			h, loader := ableToReboot(t)
			if !strings.Contains(why, "server") {
				must(t, agenttest.Checks{Kernel: h.kernel}.Sicken(otherKernel))
			}
			h.rebootInto(1, otherKernel)
			h.server.wait(h.id, "that it goes", func(r wire.Report) bool { return r.Phase == wire.PhasePerforming })
			h.server.deaf.Store(strings.Contains(why, "server"))
			h.goesDown()
			h.goesDown()
			h.server.deaf.Store(false)
			r := h.wait(wire.PhaseFailed, 1, "the host fell back to kernel 6.1.0-55-amd64")
			if !strings.Contains(r.Reason, why) || r.Boot != "boot-3" || len(r.Crashes) > 0 {
				t.Errorf("report is %+v", r)
			}
			h.isDefault(loader, agenttest.DefaultID().Release)
		})
	}
}

func TestSomebodyObjects(t *testing.T) {
	t.Parallel()
	h, _ := ableToReboot(t)
	owner := agenttest.Checks{Kernel: h.kernel}
	must(t, owner.Object("ada is logged in"))
	h.rebootInto(1, otherKernel)
	if r := h.wait(wire.PhaseWaiting, 1, "cannot reboot the host into "+otherKernel+" yet: ada is logged in"); r.Out {
		t.Error("it is out of rotation, and waits")
	}
	must(t, owner.Object(""))
}
