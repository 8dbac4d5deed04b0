// Package vendorpatch inspects and drives the live patch tools of other vendors.
//
// The tools' exit codes say little: Red Hat's package scripts always exit with 0. So every change
// ends with a look at the kernel, and the caller judges by the level that it finds.
package vendorpatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/livepatch"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/vendors"
)

// Kernel is the part of *livepatch.Kernel that drivers use.
type Kernel interface {
	Patches() ([]livepatch.Patch, error)
	Modules() ([]livepatch.Module, error)
	SetEnabled(name string, on bool) error
}

// Host is a machine with a vendor's tools.
type Host struct {
	// Options has the root, and the runner for programs outside the agent's sandbox.
	pkgmgr.Options
	Kernel Kernel
	// State is a directory that the agent may write to.
	State string
	// Stall is how long a live patch's transition may take.
	Stall time.Duration
}

// driver is what differs between vendors.
type driver interface {
	// running returns the level in the kernel and its CVEs. The CVEs may be known although the level is not.
	running(context.Context, loaded) (level string, cves vendors.CVEs, err error)
	// offered asks the vendor which levels it has for the running kernel.
	offered(context.Context) ([]string, error)
	// save keeps on the host what set needs to return to the running level without the vendor's server.
	save(context.Context) error
	// set makes a level run, now and after later boots. "" is none. It is safe to repeat.
	// If the level cannot be had, the running one stays.
	set(ctx context.Context, level string) error
	// autoUpdate names what applies levels without afloat, or returns "".
	autoUpdate(context.Context) string
	// guard returns a file and its content that keep the next boot from loading any level, or "" if there is none.
	guard() (path, content string)
}

func (h *Host) driver(name vendors.Name) driver {
	switch name {
	case vendors.SUSE:
		return suse{h}
	case vendors.Canonical:
		return canonical{h}
	case vendors.Ksplice:
		return ksplice{h}
	case vendors.KernelCare:
		return kernelcare{h}
	default:
		return kpatch{h}
	}
}

// loaded is what the kernel has.
type loaded struct {
	patches []string // enabled, in a transition or not
	modules []string
	busy    bool // a live patch is in a transition
}

func (h *Host) loaded() (l loaded, err error) {
	patches, errPatches := h.Kernel.Patches()
	modules, errModules := h.Kernel.Modules()
	for _, p := range patches {
		if l.busy = l.busy || p.Transition; p.Enabled {
			l.patches = append(l.patches, p.Name)
		}
	}
	for _, m := range modules {
		l.modules = append(l.modules, m.Name)
	}
	if errors.Is(errPatches, livepatch.ErrUnsupported) { // Ksplice and KernelCare do without it
		errPatches = nil
	}
	return l, cmp.Or(errPatches, errModules)
}

// of returns the names under which a vendor is in the kernel.
func (l loaded) of(name vendors.Name) []string {
	names := l.patches
	if name.Vendor().Bypasses {
		names = l.modules
	}
	return slices.DeleteFunc(slices.Clone(names), func(module string) bool { return !name.Owns(module) })
}

var errTransition = errors.New("the kernel has not finished switching tasks to or from a live patch")

// settled returns what the kernel has once no transition is under way.
func (h *Host) settled(ctx context.Context) (loaded, error) {
	for end := time.Now().Add(h.Stall); ; {
		l, err := h.loaded()
		if err != nil || !l.busy {
			return l, err
		}
		if time.Now().After(end) {
			return l, errTransition
		}
		if err := wait.Sleep(ctx, 200*time.Millisecond); err != nil {
			return l, err
		}
	}
}

// Running returns the level that all tasks run, and the CVEs that it fixes.
func (h *Host) Running(ctx context.Context, name vendors.Name) (string, vendors.CVEs, error) {
	l, err := h.settled(ctx)
	if err != nil {
		return "", "", err
	}
	level, cves, err := h.driver(name).running(ctx, l)
	if err == nil && level != "" && vendors.CheckLevel(level) != nil {
		err = fmt.Errorf("unexpected level %.80q", level)
	}
	if err != nil {
		return "", cves, fmt.Errorf("cannot tell which %s level runs: %w", name, err)
	}
	return level, cves, nil
}

// Offered returns the levels that the vendor has for the running kernel, oldest first.
func (h *Host) Offered(ctx context.Context, name vendors.Name) ([]string, error) {
	levels, err := h.driver(name).offered(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list the %s levels: %w", name, err)
	}
	levels = slices.DeleteFunc(levels, func(level string) bool { return vendors.CheckLevel(level) != nil })
	ordering.Sort(levels, packages.RPM.Compare)
	return slices.Compact(levels), nil
}

// Set makes a level run, and returns the one that runs afterwards, even if the vendor's tool failed.
func (h *Host) Set(ctx context.Context, name vendors.Name, level string) (runs string, err error) {
	err = h.driver(name).set(ctx, level)
	runs, _, unknown := h.Running(ctx, name)
	return runs, cmp.Or(err, unknown)
}

// Guard keeps the next boot from loading the vendor's live patches, so that a level which crashes
// the kernel cannot do so again before the agent runs. A file of the administrator's stays as it is.
func (h *Host) Guard(ctx context.Context, name vendors.Name) error {
	path, content := h.driver(name).guard()
	if old, _ := h.read(path); path == "" || !unset(old) {
		return nil
	}
	return h.write(ctx, path, content)
}

// Release undoes Guard.
func (h *Host) Release(ctx context.Context, name vendors.Name) error {
	path, content := h.driver(name).guard()
	if old, _ := h.read(path); path == "" || old != content || !h.wrote(path) {
		return nil
	}
	return h.remove(ctx, path)
}

// unset reports whether the content of a guard's file leaves the boot as it is.
func unset(content string) bool {
	content = strings.TrimSpace(content)
	return content == "" || content == "normal" // Canonical's default mode
}

// draft is the agent's copy of a file that it has written. It tells that file from the administrator's.
// The package's postrm script names the draft of modeFile too.
func (h *Host) draft(path string) string {
	return filepath.Join(h.State, "vendor-"+strings.ReplaceAll(path, "/", "_"))
}

func (h *Host) wrote(path string) bool {
	_, err := os.Stat(h.draft(path))
	return err == nil
}

// unitGuard returns a systemd drop-in that keeps a unit from starting.
func unitGuard(unit string) (path, content string) {
	return "etc/systemd/system/" + unit + ".d/afloat-trial.conf",
		"# afloat removes this file when the new live patch is stable or reverted.\n[Unit]\nConditionPathExists=!/\n"
}

func (h *Host) read(path string) (string, error) {
	data, err := safefile.Bytes(h.Path(path), input.MaxSettings)
	return string(data), err
}

// write puts a file on disk outside the agent's sandbox.
func (h *Host) write(ctx context.Context, path, content string) error {
	draft := h.draft(path)
	if err := safefile.Replace(draft, []byte(content), 0o600); err != nil {
		return err
	}
	if _, err := h.Run(ctx, "install", "-D", "-m", "644", draft, h.Path(path)); err != nil {
		return err
	}
	_, err := h.Run(ctx, "sync", "--file-system", h.Path(path))
	return err
}

func (h *Host) remove(ctx context.Context, path string) error {
	if _, err := h.Run(ctx, "sync"); err != nil { // what the next boot loads must be on disk first
		return err
	}
	if _, err := h.Run(ctx, "rm", "-f", h.Path(path)); err != nil {
		return err
	}
	if _, err := h.Run(ctx, "sync", filepath.Dir(h.Path(path))); err != nil {
		return err
	}
	return os.Remove(h.draft(path))
}

// memo is where a driver keeps what its vendor's tool shows only for a while, for the running kernel.
func (h *Host) memo(key string) string {
	release, _ := h.Options.Running() // callers have read it before
	return filepath.Join(h.State, "vendor-"+key+"-"+release)
}

func (h *Host) note(key, text string) error {
	if h.recall(key) == text {
		return nil
	}
	return safefile.Replace(h.memo(key), []byte(text), 0o600)
}

// remember ignores errors: without the memo, CVEs count as not fixed or a revert removes the empty package.
func (h *Host) remember(key, text string) { _ = h.note(key, text) }

func (h *Host) recall(key string) string {
	data, _ := safefile.Bytes(h.memo(key), input.MaxSettings)
	return string(data)
}
