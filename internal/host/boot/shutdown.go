package boot

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Reboot begins a reboot through the firmware.
func (k *Kernels) Reboot(ctx context.Context) error {
	if err := k.bypassKexecScripts(ctx); err != nil {
		return fmt.Errorf("reboot: %w", err)
	}
	return k.shutDown(ctx, "reboot")
}

// shutDown returns once systemd has accepted the request. It starts a transient unit only if the
// request fails from the agent's sandbox.
func (k *Kernels) shutDown(ctx context.Context, verb string) error {
	if k.Ask != nil {
		if _, err := k.Ask(ctx, "systemctl", "--no-block", verb); err == nil {
			return nil
		}
	}
	if _, err := k.Run(ctx, "systemctl", "--no-block", verb); err != nil {
		return fmt.Errorf("%s: %w", verb, err)
	}
	return nil
}

// CanSoftReboot returns why systemd cannot restart user space on the same root file system, or nil.
func (k *Kernels) CanSoftReboot() error {
	if !k.hasAny("usr/lib/systemd/system/soft-reboot.target", "lib/systemd/system/soft-reboot.target") {
		return errors.New("a soft reboot needs systemd 254 or later")
	}
	if files, _ := os.ReadDir(filepath.Join(k.Root, "run/nextroot")); len(files) > 0 { // usually absent or empty
		return errors.New("a soft reboot would switch to the root file system in /run/nextroot")
	}
	return nil
}

// SoftReboot begins a restart of user space.
func (k *Kernels) SoftReboot(ctx context.Context) error { return k.shutDown(ctx, "soft-reboot") }

// UserSpace returns a text that changes with each soft reboot, but not when systemd is re-executed.
// It is the time at which sysinit.target was reached, because systemd counts soft reboots only from version 256.
func (k *Kernels) UserSpace(ctx context.Context) (string, error) {
	const name = "ActiveEnterTimestampMonotonic"
	is, err := k.properties(ctx, "--property="+name, "sysinit.target")
	if err == nil && (is[name] == "" || is[name] == "0") {
		err = errors.New("systemd has not reached sysinit.target")
	}
	return is[name], err
}

// ClearRebootRequest removes Debian's request for a reboot, which a soft reboot leaves in /run.
func (k *Kernels) ClearRebootRequest(ctx context.Context) error {
	mark := filepath.Join(k.Root, "run/reboot-required")
	if !exists(mark) {
		return nil
	}
	_, err := k.Run(ctx, "rm", "-f", mark, mark+".pkgs")
	return err
}

// properties returns the output of "systemctl show" by name.
func (k *Kernels) properties(ctx context.Context, args ...string) (map[string]string, error) {
	ask := k.Ask
	if ask == nil {
		ask = k.Run
	}
	text, err := ask(ctx, "systemctl", append([]string{"show"}, args...)...)
	is := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		is[name] = value
	}
	return is, err
}
