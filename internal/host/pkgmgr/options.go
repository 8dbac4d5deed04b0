package pkgmgr

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/boot"
)

// Options are what a Manager needs from its host.
type Options struct {
	// Root is where the host's files are: "/". The runners must work on the same root.
	Root string
	// Run runs programs outside the agent's sandbox. systemd expands "$" in their arguments.
	Run boot.Runner
	// Ask runs quick programs that only read, as children of the agent.
	Ask   boot.Runner
	Cache Cache
	// LockWait is how long Install and Undo wait for another package manager to finish.
	LockWait time.Duration
	// Log takes warnings about faults that do not fail an update. It may be nil.
	Log *slog.Logger
}

// Path returns the path of one of the host's files.
func (o Options) Path(name string) string { return filepath.Join(o.Root, name) }

// Running returns the release of the running kernel.
func (o Options) Running() (string, error) {
	release, err := safefile.Bytes(o.Path("proc/sys/kernel/osrelease"), 4096)
	if err != nil {
		return "", fmt.Errorf("read the kernel release: %w", err)
	}
	return strings.TrimSpace(string(release)), nil
}

// Enabled reports whether a systemd unit is enabled.
func (o Options) Enabled(ctx context.Context, unit string) bool {
	state, _ := o.Ask(ctx, "systemctl", "--root="+o.Root, "is-enabled", unit) // it fails for other states
	return strings.HasPrefix(state, "enabled")
}

// AwaitUnlocked waits until no process holds a POSIX lock on any of the host's files.
// After limit it returns an error that names the process and wraps boot.ErrForNow.
func (o Options) AwaitUnlocked(ctx context.Context, limit time.Duration, files ...string) error {
	for end := time.Now().Add(limit); ; {
		holder := ""
		for _, file := range files {
			if holder == "" {
				holder = lockHolder(o.Path(file))
			}
		}
		if holder == "" {
			return nil
		}
		if !time.Now().Before(end) {
			return fmt.Errorf("%w: the package database is locked by %s", boot.ErrForNow, holder)
		}
		if err := wait.Sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

// lockHolder returns "" also if it cannot tell. The package manager takes the lock itself in any case.
func lockHolder(path string) string {
	f, err := safefile.Open(path)
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }()
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock) != nil || lock.Type == unix.F_UNLCK {
		return ""
	}
	name, err := safefile.Bytes(fmt.Sprintf("/proc/%d/comm", lock.Pid), 4096)
	if err != nil {
		return "another process"
	}
	return fmt.Sprintf("%s (pid %d)", strings.TrimSpace(string(name)), lock.Pid)
}

// Needs returns the space that installing a transaction takes. A new kernel is assumed to need a
// fifth more of /boot than the running one.
func (o Options) Needs(t Transaction) []Need {
	needs := append([]Need{{o.Path("usr"), t.Space}, {o.Path("var/lib"), 0}}, o.needsElsewhere(t)...)
	for _, c := range t.Changes {
		if c.Kernel() == "" {
			continue
		}
		running, _ := o.Running() // without it, only the spare room is checked
		need := Need{Dir: o.Path("boot")}
		for _, name := range []string{"vmlinuz-%s", "System.map-%s", "initrd.img-%s", "initramfs-%s.img"} {
			if info, err := os.Stat(filepath.Join(need.Dir, fmt.Sprintf(name, running))); err == nil {
				need.Bytes += info.Size() * 6 / 5
			}
		}
		needs = append(needs, need)
	}
	return needs
}

// Ready reports whether the cache has all files of a transaction, and the disks have room for it.
func (o Options) Ready(t Transaction) bool {
	for _, c := range t.Changes {
		for _, name := range c.Files() {
			if !o.Cache.Has(name) {
				return false
			}
		}
	}
	return CheckSpace(o.Needs(t)...) == nil
}
