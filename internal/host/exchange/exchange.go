// Package exchange puts another build of a kernel module in the place of the one that is
// loaded, while the devices of device-mapper that use it go on: their I/O waits for some
// milliseconds, and none is lost. A module that nobody uses is simply loaded anew; one that
// somebody else uses is left alone. If the new build does not start, the old one serves again.
package exchange

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// Kernel loads and unloads modules. *livepatch.Kernel is the real one.
type Kernel interface {
	Load(name string, module []byte) error
	Unload(name string) error
	// BuildID is that of a loaded module; known is false if none of that name is.
	BuildID(module string) (id string, known bool, err error)
	// File is the file that modprobe would load, "" for none.
	File(module string) (string, error)
}

// Host is where modules are exchanged.
type Host struct {
	Kernel Kernel
	// Builds is the folder in which the host's owner keeps builds that may be ordered.
	Builds string
	// Run is a folder that a boot empties and that is in memory: what is under way is kept
	// there, and tables of devices may have keys in them.
	Run string
	// Needs are paths that this program, or whoever starts it, cannot do without.
	Needs []string
	// Root is where /sys, /proc and /dev are, "/" but in tests.
	Root string
}

// journal is what is under way, and all that is needed to end it.
type journal struct {
	Old     file     `json:"old"`
	New     file     `json:"new"`
	Devices []device `json:"devices"`
	// Begun: the devices are on their way. Before that their tables are only tried.
	Begun bool `json:"begun"`
}

// file is that of a module.
type file struct {
	Path    string `json:"path"`
	Content []byte `json:"content"`
}

const journalFile, lockFile = "exchange.json", "exchange.lock"

// Unfinished says whether an exchange was cut off, or is under way.
func (h *Host) Unfinished() bool {
	_, err := os.Lstat(filepath.Join(h.Run, journalFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// Exchange puts a build of the host's owner in place. It says how long I/O waited at most, 0 if none did.
func (h *Host) Exchange(name string) (waited time.Duration, err error) {
	unlock, err := h.lock()
	if err != nil {
		return 0, err
	}
	defer unlock()
	old, next, devices, err := h.try(name)
	if err != nil || old.id == next.id {
		return 0, err
	}
	if err := h.keep(journal{Old: old.file, New: next.file, Devices: devices, Begun: true}); err != nil {
		return 0, err
	}
	return h.carryOut(old, next, devices)
}

// Check says why a build cannot be put in place, nil if it can.
func (h *Host) Check(name string) error {
	unlock, err := h.lock()
	if err != nil {
		return err
	}
	defer unlock()
	_, _, _, err = h.try(name)
	return err
}

// try plans an exchange, and looks whether the devices could be set up again: if not, there
// would be no way back.
func (h *Host) try(name string) (old, next build, devices []device, err error) {
	if _, err := h.finish(); err != nil {
		return old, next, nil, err
	}
	old, next, devices, err = h.plan(name)
	if err != nil || len(devices) == 0 {
		return old, next, devices, err
	}
	m, err := openMapper(h.path("dev"))
	if err != nil {
		return old, next, nil, err
	}
	defer m.close()
	if err := h.keep(journal{Devices: devices}); err != nil {
		return old, next, nil, err
	}
	for _, d := range devices {
		err = errors.Join(err, d.again(m))
	}
	return old, next, devices, errors.Join(err, os.Remove(filepath.Join(h.Run, journalFile)))
}

// keep writes down what is under way.
func (h *Host) keep(j journal) error {
	if err := safefile.ReplaceJSON(filepath.Join(h.Run, journalFile), j, "", 0o600); err != nil {
		return fmt.Errorf("save the state of the module swap: %w", err)
	}
	return nil
}

// Finish ends an exchange that was cut off: with the new build, or else with the old one.
func (h *Host) Finish() error {
	unlock, err := h.lock()
	if err != nil {
		return err
	}
	defer unlock()
	_, err = h.finish()
	return err
}

func (h *Host) finish() (time.Duration, error) {
	path := filepath.Join(h.Run, journalFile)
	data, err := safefile.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read the state of the interrupted module swap: %w", err)
	}
	var j journal
	if err := json.Unmarshal(data, &j); err != nil {
		return 0, fmt.Errorf("read the state of the interrupted module swap: %w", err)
	}
	if !j.Begun {
		return 0, errors.Join(h.drop(j.Devices), os.Remove(path))
	}
	old, err := j.Old.parse()
	if err != nil {
		return 0, err
	}
	next, err := j.New.parse()
	if err != nil {
		return 0, err
	}
	return h.carryOut(old, next, j.Devices)
}

// drop takes away tables that were only tried.
func (h *Host) drop(devices []device) error {
	m, err := openMapper(h.path("dev"))
	if err != nil {
		return err
	}
	defer m.close()
	for _, d := range devices {
		if err := m.clear(d.Name); err != nil && !isAbsent(err) {
			return err
		}
	}
	return nil
}

// carryOut gets the new build to serve, or else the old one. Whatever else wants the
// processor comes after it, as I/O waits.
func (h *Host) carryOut(old, next build, devices []device) (time.Duration, error) {
	runtime.LockOSThread() // whose priority it is, and which is of no more use afterwards
	if err := unix.Setpriority(unix.PRIO_PROCESS, 0, -20); err != nil {
		return 0, fmt.Errorf("raise the process priority: %w", err)
	}
	m := &mapper{}
	if len(devices) > 0 {
		var err error
		if m, err = openMapper(h.path("dev")); err != nil {
			return 0, err
		}
		defer m.close()
	}
	waited, err := h.bring(m, next, devices)
	if err != nil {
		name := filepath.Base(next.Path)
		if _, back := h.bring(m, old, devices); back != nil {
			return waited, fmt.Errorf("%s failed to start, and so did the previous build, which the agent will retry: %w; %w", name, back, err)
		}
		err = fmt.Errorf("%s failed to start, so the previous build was restored: %w", name, err)
	}
	return waited, errors.Join(err, os.Remove(filepath.Join(h.Run, journalFile)))
}

// bring gets the devices to use a build of the module, wherever they are on their way.
func (h *Host) bring(m *mapper, b build, devices []device) (waited time.Duration, err error) {
	loaded, known, err := h.Kernel.BuildID(b.Name)
	if err != nil {
		return 0, err
	}
	start := time.Now()
	if !known || loaded != b.id {
		for _, d := range devices {
			if err := d.hold(m); err != nil {
				return 0, err
			}
		}
		if known {
			if err := h.Kernel.Unload(b.Name); err != nil {
				return 0, err
			}
		}
		if err := h.Kernel.Load(b.Name, b.Content); err != nil {
			return 0, err
		}
	}
	for _, d := range devices {
		if err := d.open(m); err != nil {
			return 0, err
		}
		waited = time.Since(start)
	}
	for _, d := range devices {
		start = time.Now()
		if err := d.settle(m); err != nil {
			return waited, err
		}
		waited = max(waited, time.Since(start))
	}
	return waited, nil
}

// lock keeps two exchanges apart, also those of two programs.
func (h *Host) lock() (unlock func(), err error) {
	if err := os.MkdirAll(h.Run, 0o700); err != nil {
		return nil, fmt.Errorf("save the state of the module swap: %w", err)
	}
	f, err := safefile.Lock(context.Background(), filepath.Join(h.Run, lockFile))
	if err != nil {
		return nil, fmt.Errorf("lock: %w", err)
	}
	return func() { _ = f.Close() }, nil // which unlocks it
}

func (h *Host) path(elements ...string) string {
	return filepath.Join(append([]string{h.Root}, elements...)...)
}
