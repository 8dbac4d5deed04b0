package boot

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/base/wait"
)

const detachedPrefix = "afloat-packages-"

// Detached runs programs that must not be interrupted, such as dpkg. They keep running when the
// context or this process ends. It runs one program at a time.
type Detached struct {
	// Systemd runs each program as a transient unit, outside the agent's sandbox and control group,
	// with the same proxies and the same treatment of daemons as PackageManager.
	Systemd bool
	idle    bool // no earlier program is still running
}

// Run is a Runner. It first waits for any program that an earlier agent left running.
func (d *Detached) Run(ctx context.Context, name string, args ...string) (string, error) {
	argv := append([]string{name}, args...)
	if d.Systemd {
		if err := d.awaitIdle(ctx); err != nil {
			return "", err
		}
		proxied, release, err := withProxies(argv)
		if err != nil {
			return "", err
		}
		defer release()
		unit := packageUnit(name, proxied)
		unit.Name = newUnitName(detachedPrefix)
		argv = bySystemdRun(unit)
	}
	out, err := run(ctx, subprocess.Detached, argv)
	d.idle = err == nil
	return out, called(err, name, args)
}

// DetachedRunning reports whether systemd still runs a program that any Detached has started.
func DetachedRunning(ctx context.Context) (bool, error) {
	units, err := Here(ctx, "systemctl", "list-units", "--plain", "--no-legend", "--state=active,activating,deactivating", detachedPrefix+"*")
	return strings.TrimSpace(units) != "", err
}

func (d *Detached) awaitIdle(ctx context.Context) error {
	for !d.idle {
		running, err := DetachedRunning(ctx)
		if err != nil { // systemd may be re-executing itself after its own upgrade
			return fmt.Errorf("%w: %w", ErrForNow, err)
		}
		if d.idle = !running; running {
			if err := wait.Sleep(ctx, 500*time.Millisecond); err != nil {
				return err
			}
		}
	}
	return nil
}
