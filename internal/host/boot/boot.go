// Package boot tells one boot of this machine from another: the boot id, the
// time since boot and the identity of the running kernel.
package boot

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

var idPattern = lazy.Regexp(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// knownID caches ID, because no process outlives its boot.
var knownID atomic.Pointer[string]

// ID is the kernel's boot id; it is another one after every boot.
func ID() (string, error) {
	if id := knownID.Load(); id != nil {
		return *id, nil
	}
	data, err := safefile.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", fmt.Errorf("read boot ID: %w", err)
	}
	id := strings.TrimSpace(string(data))
	if !idPattern().MatchString(id) {
		return "", fmt.Errorf("read boot ID: invalid value %.50q", id)
	}
	knownID.Store(&id)
	return id, nil
}

// Uptime is CLOCK_BOOTTIME: time since boot, suspend included.
func Uptime() (time.Duration, error) {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		return 0, fmt.Errorf("read boot clock: %w", err)
	}
	return time.Duration(ts.Nano()), nil
}

// Kernel returns the identity of the running kernel. It is complete, except in a container that
// hides the build ID. No live patch matches such an identity.
func Kernel() (kernel.ID, error) { return kernelAt("/") }

func kernelAt(root string) (kernel.ID, error) {
	var u unix.Utsname
	if err := unix.Uname(&u); err != nil {
		return kernel.ID{}, fmt.Errorf("read kernel identity: uname: %w", err)
	}
	notes, err := safefile.ReadFile(filepath.Join(root, "sys/kernel/notes"))
	build, ok := kernel.ParseBuildID(notes)
	id := kernel.ID{Release: unix.ByteSliceToString(u.Release[:]), Version: unix.ByteSliceToString(u.Version[:]), BuildID: build}
	switch {
	case !ok && InContainer(root):
		return id, nil
	case err != nil:
		return kernel.ID{}, fmt.Errorf("read kernel identity: %w", err)
	case !ok:
		return kernel.ID{}, errors.New("read kernel identity: /sys/kernel/notes has no build ID")
	}
	return id, id.Validate()
}

// Machine is this machine, for whoever takes one as an interface.
type Machine struct{}

// Boot is ID.
func (Machine) Boot() (string, error) { return ID() }

// Uptime is Uptime.
func (Machine) Uptime() (time.Duration, error) { return Uptime() }

// Kernel is Kernel.
func (Machine) Kernel() (kernel.ID, error) { return Kernel() }
