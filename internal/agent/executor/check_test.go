package executor

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/host/livepatch"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// refusingKernel answers a load of an empty image and of a longer one with an error each.
type refusingKernel struct {
	Kernel
	patches, empty, header error
}

func (k *refusingKernel) Patches() ([]livepatch.Patch, error) { return nil, k.patches }

func (k *refusingKernel) Load(_ string, module []byte) error {
	if len(module) == 0 {
		return k.empty
	}
	return k.header
}

// otherChecks lets a struct embed Checks, which has a method of its own name.
type otherChecks interface{ Checks }

// countedProbes counts how often the health checks run.
type countedProbes struct {
	otherChecks
	runs   int
	result probe.Result
	err    error
}

func (c *countedProbes) Probe(context.Context, string, bool) ([]probe.Result, error) {
	c.runs++
	return []probe.Result{c.result}, c.err
}

func checking(t *testing.T, k Kernel, c Checks, ceiling fleet.Mode) *Executor {
	return New(Options{Folder: Folder{State: t.TempDir(), Config: t.TempDir()}, Kernel: k, Checks: c, Ceiling: ceiling}, nil)
}

func TestModuleCheckTellsLockdownFromDenial(t *testing.T) {
	for name, tt := range map[string]struct {
		kernel refusingKernel
		want   string
	}{
		"allowed":          {refusingKernel{empty: unix.ENOEXEC, header: unix.ENOEXEC}, wire.CheckOK},
		"lockdown":         {refusingKernel{empty: unix.ENOEXEC, header: unix.EPERM}, wire.CheckOK},
		"sig_enforce":      {refusingKernel{empty: unix.ENOEXEC, header: unix.EKEYREJECTED}, wire.CheckOK},
		"no capability":    {refusingKernel{empty: unix.EPERM, header: unix.EPERM}, wire.CheckFailed},
		"SELinux":          {refusingKernel{empty: unix.ENOEXEC, header: unix.EACCES}, wire.CheckFailed},
		"no live patching": {refusingKernel{patches: &livepatch.UnsupportedError{Needs: "CONFIG_LIVEPATCH"}}, wire.CheckSkipped},
	} {
		if status, detail := checking(t, &tt.kernel, nil, fleet.ModeAct).testModules(t.Context()); status != tt.want {
			t.Errorf("%s: got %s (%s), want %s", name, status, detail, tt.want)
		}
	}
}

func TestProbesFailOnlyIfTheyCannotRun(t *testing.T) {
	for _, tt := range []struct {
		probes countedProbes
		want   string
	}{
		{countedProbes{}, wire.CheckOK},
		{countedProbes{result: probe.Result{Failed: "refused"}}, wire.CheckWarning},
		{countedProbes{result: probe.Result{Failed: "not executable", NotRun: true}}, wire.CheckFailed},
		{countedProbes{err: errors.New("no systemd")}, wire.CheckFailed},
	} {
		if status, detail := checking(t, nil, &tt.probes, fleet.ModeAct).testProbes(t.Context()); status != tt.want {
			t.Errorf("%+v: got %s (%s), want %s", tt.probes, status, detail, tt.want)
		}
	}
}

func TestOnlyFailedChecksAreRepeated(t *testing.T) {
	kernel, probes := &refusingKernel{empty: unix.EPERM}, &countedProbes{}
	h := checking(t, kernel, probes, fleet.ModeAct)
	first := wire.SelfCheck{Results: h.SelfCheck(t.Context(), nil, nil)}
	kernel.empty = unix.ENOEXEC
	second := wire.SelfCheck{Results: h.SelfCheck(t.Context(), nil, first.Results)}
	if first.Failure(wire.ActionLive) == nil || second.Failure(wire.ActionLive) != nil || probes.runs != 1 {
		t.Errorf("got %+v, then %+v, with %d runs of the probes", first, second, probes.runs)
	}
}

func TestAdministratorCanKeepTheirProgramsFromRunning(t *testing.T) {
	probes := &countedProbes{}
	observing, stopped := checking(t, nil, probes, fleet.ModeObserve), checking(t, nil, probes, fleet.ModeAct)
	if err := os.WriteFile(filepath.Join(stopped.config, "stop"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, h := range []*Executor{observing, stopped} {
		if status, _ := h.testProbes(t.Context()); status != wire.CheckSkipped || probes.runs > 0 {
			t.Errorf("ceiling %s: got %s after %d runs", h.ceiling, status, probes.runs)
		}
	}
}

func TestProbesFailWithoutCrashDetection(t *testing.T) {
	h := checking(t, nil, &countedProbes{}, fleet.ModeObserve)
	h.daemon = &Daemon{Blind: func() string { return "cannot read the kernel log" }}
	if status, detail := h.testProbes(t.Context()); status != wire.CheckFailed {
		t.Errorf("got %s (%s)", status, detail)
	}
}

func TestContainerPassesWithoutTheKernel(t *testing.T) {
	probes := &countedProbes{}
	h := checking(t, &refusingKernel{empty: unix.EPERM}, probes, fleet.ModeAct)
	h.hands.Container, h.daemon = true, &Daemon{Blind: func() string { return "cannot read the kernel log" }}
	modules, _ := h.testModules(t.Context())
	if status, _ := h.testProbes(t.Context()); modules != wire.CheckSkipped || status != wire.CheckWarning || probes.runs != 1 {
		t.Errorf("modules: %s; probes: %s after %d runs", modules, status, probes.runs)
	}
}
