package selftest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// describeSystem returns what a bug report needs to know about the host, without its name or addresses.
func (t *test) describeSystem(context.Context) (string, error) {
	facts, errFacts := t.host.Facts()
	kernel, errKernel := t.host.Machine.Kernel()
	parts := []string{"afloat-agent " + t.host.Version, facts.OS + " " + facts.Release + " " + facts.Arch, "kernel " + kernel.Release}
	isOn := func(path string) bool {
		value, _ := safefile.Bytes(path, 64) // absent without the feature
		return strings.TrimSpace(string(value)) == "1"
	}
	if t.host.Container {
		parts = append(parts, "container")
	}
	if isOn("/sys/fs/selinux/enforce") {
		parts = append(parts, "SELinux enforcing")
	}
	if isOn("/proc/sys/crypto/fips_enabled") {
		parts = append(parts, "FIPS mode")
	}
	if _, err := os.Stat("/run/fapolicyd.pid"); err == nil {
		parts = append(parts, "fapolicyd")
	}
	return strings.Join(parts, ", "), errors.Join(errFacts, errKernel)
}

// queryHost asks the questions of the agent that the test's updates do not ask. It reports no answers, which would name the host's services.
func (t *test) queryHost(ctx context.Context) (string, error) {
	checks := t.host.Checks
	kernel, errKernel := t.host.Machine.Kernel()
	_, errPending := checks.Pending(ctx, kernel.Release)
	_, errLosses := checks.Losses(ctx, workDir)
	_, errDumps := checks.Dumps(ctx, time.Hour)
	_, errBoot := checks.BootTook(ctx)
	errs := []error{errKernel, errPending, errLosses, errDumps, errBoot}
	for _, objection := range checks.Objections(ctx, workDir) {
		if strings.HasPrefix(objection, "query logind") { // the others name users, and end by themselves
			errs = append(errs, errors.New(objection))
		}
	}
	return "the agent can tell whether a reboot is pending, who objects to it, and what it would lose", errors.Join(errs...)
}

func (t *test) readBootLoader(context.Context) (string, error) {
	if err := t.host.Boots.Able(); err != nil {
		return "", remark{wire.CheckSkipped, err.Error()}
	}
	release, err := t.host.Boots.Default()
	return "the default kernel is " + release + "; no reboot is tested", err
}

// listOwnUpdates reads the host's real package lists, and does not refresh them.
func (t *test) listOwnUpdates(ctx context.Context) (string, error) {
	list, err := t.host.NewUpdater(t.updaterConfig()).Manager.Pending(ctx)
	if errors.Is(err, pkgmgr.ErrNoLists) {
		return "", remark{wire.CheckWarning, fmt.Sprintf(`%v; run "apt-get update" or "dnf makecache" to test them too`, err)}
	}
	return "the host's own sources offer " + humanize.Count(len(list.Updates), "update"), err
}

func (t *test) updaterConfig() update.Config {
	return update.Config{State: filepath.Join(workDir, "state"), Enabled: true, CacheMB: 16, Settle: settleFor,
		Log: slog.New(warnings{slog.DiscardHandler, t.report})}
}
