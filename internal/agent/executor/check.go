package executor

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/hook"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/configtest"
	"github.com/afloat-project/afloat/internal/host/drain"
	"github.com/afloat-project/afloat/internal/host/livepatch"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// checkLimit is how long one check may take.
const checkLimit = 5 * time.Minute

// restriction returns why the agent may not run the administrator's programs, or "".
func (h *Executor) restriction() string {
	switch {
	case h.ceiling == fleet.ModeObserve:
		return `not run, because the agent's settings have "ceiling: observe"`
	case h.Stopped():
		return "not run, because the stop file exists"
	}
	return ""
}

// confined reports whether the host is a container without access to the kernel. That is no
// fault: the host takes package updates, and no changes to the kernel.
func (h *Executor) confined() bool {
	return h.hands.Container && h.daemon != nil && h.daemon.Blind() != ""
}

// SelfCheck tests the agent's abilities and changes nothing. Given the results of an earlier run, it
// repeats only the checks that failed. It may run beside Step. trust may be nil.
func (h *Executor) SelfCheck(ctx context.Context, trust *wire.ModuleTrust, earlier []wire.CheckResult) (results []wire.CheckResult) {
	for i, c := range []struct {
		name string
		run  func(context.Context) (status, detail string)
	}{
		{wire.CheckModules, h.testModules},
		{wire.CheckSignatures, func(context.Context) (string, string) { return h.testSignatures(trust) }},
		{wire.CheckProbes, h.testProbes},
		{wire.CheckPackages, h.testPackages},
		{wire.CheckBootLoader, h.testBootLoader},
		{wire.CheckHooks, h.testHooks},
		{wire.CheckDrain, h.testDrain},
		{wire.CheckPreflight, h.testPreflight},
	} {
		if i < len(earlier) && earlier[i].Status != wire.CheckFailed {
			results = append(results, earlier[i])
			continue
		}
		limited, cancel := context.WithTimeoutCause(ctx, checkLimit, fmt.Errorf("timed out after %s", humanize.Duration(checkLimit)))
		status, detail := c.run(limited)
		cancel()
		results = append(results, wire.CheckResult{Name: c.name, Status: status, Detail: detail})
	}
	return results
}

// outcome returns the result of a check that ended with err. An obstacle that passes by itself is a warning.
func outcome(err error, passed string) (status, detail string) {
	switch {
	case err == nil:
		return wire.CheckOK, passed
	case errors.Is(err, boot.ErrForNow):
		return wire.CheckWarning, err.Error()
	}
	return wire.CheckFailed, err.Error()
}

// testModules passes the kernel two images that are no modules. The kernel checks the caller's
// capability before it refuses an empty image, and asks SELinux before it reads one with a whole
// header. Two calls are needed because lockdown refuses the second with the first one's error, EPERM.
func (h *Executor) testModules(context.Context) (status, detail string) {
	const name, elfHeader = "afloat_check", 64
	switch _, err := h.kernel.Patches(); {
	case h.confined():
		return wire.CheckSkipped, "the host is a container without access to the kernel"
	case errors.Is(err, livepatch.ErrUnsupported):
		return wire.CheckSkipped, err.Error()
	case err != nil:
		return wire.CheckFailed, err.Error()
	}
	if err := h.kernel.Load(name, nil); errors.Is(err, unix.EPERM) {
		return wire.CheckFailed, "the agent may not load modules: kernel.modules_disabled is set, or the service lacks CAP_SYS_MODULE"
	} else if !errors.Is(err, unix.ENOEXEC) {
		return wire.CheckFailed, fmt.Sprint(err)
	}
	if err := h.kernel.Load(name, make([]byte, elfHeader)); errors.Is(err, unix.EACCES) {
		return wire.CheckFailed, "a security module such as SELinux does not let the agent load modules"
	}
	return wire.CheckOK, "the agent may load modules"
}

func (h *Executor) testSignatures(trust *wire.ModuleTrust) (status, detail string) {
	ring, err := h.bundles.Keyring()
	switch publishers := ring.Active(); {
	case err != nil:
		return wire.CheckFailed, err.Error()
	case len(publishers) == 0:
		return wire.CheckSkipped, "no publisher key in " + h.bundles.Publishers + ", so the host accepts no bundle; package updates need no key"
	case trust.Enforcement() == "":
		return wire.CheckOK, humanize.Count(len(publishers), "publisher key") + "; the kernel is not known to require signed modules"
	case trust.KeysError != "":
		return wire.CheckWarning, fmt.Sprintf("%s requires signed modules, and the keys are unknown: %s", trust.Enforcement(), trust.KeysError)
	}
	return wire.CheckOK, fmt.Sprintf("%s requires signed modules; the kernel has %s", trust.Enforcement(), humanize.Count(len(trust.Keys), "key"))
}

func (h *Executor) testProbes(ctx context.Context) (status, detail string) {
	switch {
	case h.daemon != nil && h.daemon.Blind() != "" && !h.confined():
		return wire.CheckFailed, "the agent cannot detect crashes: " + h.daemon.Blind()
	case h.hands.checks == nil:
		return wire.CheckSkipped, "this agent has no health checks"
	case h.restriction() != "":
		return wire.CheckSkipped, h.restriction()
	}
	results, err := h.hands.checks.Probe(ctx, h.config, false)
	var failing []string
	for _, r := range results {
		if r.NotRun {
			return wire.CheckFailed, r.Name + ": " + r.Failed
		}
		if r.Failed != "" {
			failing = append(failing, r.Name+": "+r.Failed)
		}
	}
	if len(failing) > 0 {
		return wire.CheckWarning, "already failing, so ignored after a live patch: " + strings.Join(failing, "; ")
	}
	if err == nil && h.confined() {
		return wire.CheckWarning, "the health checks pass, but a container cannot detect kernel crashes, so the host takes only package updates"
	}
	return outcome(err, "the health checks pass")
}

// leaveSandbox tests the way that the package manager and hooks are started.
func (h *Executor) leaveSandbox(ctx context.Context) error {
	if h.hands.Outside == nil {
		return nil
	}
	if _, err := h.hands.Outside(ctx, "true"); err != nil {
		return fmt.Errorf("cannot start a program outside the agent's sandbox: %w", err)
	}
	return nil
}

func (h *Executor) testPackages(ctx context.Context) (status, detail string) {
	switch {
	case h.hands.Packages == nil:
		return wire.CheckSkipped, "the host has neither apt nor dnf"
	case !h.hands.Packages.Enabled:
		return wire.CheckSkipped, `package updates are not enabled; run "afloat-agent install --packages" on the host`
	}
	err := h.leaveSandbox(ctx)
	if err == nil {
		err = h.hands.Packages.Check(ctx)
	}
	if stale := h.hands.Packages.Pending().Error; err == nil && stale != "" {
		return wire.CheckWarning, stale
	}
	return outcome(err, "the package manager lists updates")
}

// testBootLoader prepares a boot of the running kernel, for which there is nothing to install.
func (h *Executor) testBootLoader(ctx context.Context) (status, detail string) {
	if h.hands.Boots == nil {
		return wire.CheckSkipped, "this agent cannot reboot the host"
	}
	if err := h.hands.Boots.Able(); err != nil {
		return wire.CheckSkipped, err.Error()
	}
	running, err := h.machine.Kernel()
	if err == nil {
		_, err = h.hands.Boots.Prepare(ctx, running.Release, running)
	}
	w, ways := h.BootWays(ctx, running.Release)
	kexecMayHang := w.Kexec && !w.HangReset
	if err == nil && (kexecMayHang || h.hasBrokenWay()) {
		return wire.CheckWarning, "reboots through the firmware are available; " + ways
	}
	return outcome(err, "the boot loader can try a kernel once, and fall back to the running one; "+ways)
}

// testHooks runs only the hooks of active.d, because those of drain.d and return.d change the host.
func (h *Executor) testHooks(ctx context.Context) (status, detail string) {
	found := 0
	for _, dir := range slices.Concat(updateHooks, []string{activeHooks, configtest.Hooks}) {
		names, err := hook.In(filepath.Join(h.config, dir))
		if err != nil {
			return wire.CheckFailed, err.Error()
		}
		found += len(names)
	}
	if found == 0 {
		return wire.CheckSkipped, "the host has no hooks"
	}
	if _, err := h.Role(ctx); err != nil {
		return wire.CheckFailed, err.Error()
	}
	return outcome(h.leaveSandbox(ctx), humanize.Count(found, "executable hook"))
}

func (h *Executor) testDrain(ctx context.Context) (status, detail string) {
	if rotation, ok := h.hands.Rotation.(*drain.Rotation); ok {
		if configured, err := rotation.Check(ctx); configured || err != nil {
			return outcome(err, "the settings for draining are valid, and each load balancer knows the host")
		}
	}
	return wire.CheckSkipped, `the agent's settings have no "rotation"`
}

// testPreflight only warns: its findings make a reboot wait, and many end by themselves.
func (h *Executor) testPreflight(ctx context.Context) (status, detail string) {
	switch {
	case h.hands.Boots == nil || h.hands.checks == nil:
		return wire.CheckSkipped, "this agent cannot reboot the host"
	case h.restriction() != "":
		return wire.CheckSkipped, h.restriction()
	}
	p, err := h.Preflight(ctx)
	if err != nil {
		return wire.CheckWarning, err.Error()
	}
	if found := slices.Concat(p.Objections, p.Losses.Heavy, p.Wrong); len(found) > 0 {
		return wire.CheckWarning, strings.Join(found, "; ")
	}
	return wire.CheckOK, "no veto, user or failing check would hold up a reboot"
}
