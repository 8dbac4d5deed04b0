package boot

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// containerBootFile, in the agent's state directory, holds the first ContainerBoot since the kernel booted.
const containerBootFile = "container-boot.json"

// ContainerBoot is one run of a container that shares the kernel's boot ID, as in Docker and Podman.
type ContainerBoot struct {
	// Kernel is the kernel's boot ID.
	Kernel string `json:"kernel"`
	// Init is the start time of the container's first process, in clock ticks.
	Init string `json:"init"`
}

// ThisContainerBoot returns nil unless the container's reboots would go unseen. LXC and
// systemd-nspawn mount a boot ID of their own. A container that can read the kernel log manages
// the kernel, whose live patches and faults outlast its restarts.
func ThisContainerBoot() (*ContainerBoot, error) {
	var mount unix.Statfs_t
	if !InContainer("/") || unix.Statfs("/proc/sys/kernel/random/boot_id", &mount) != nil || mount.Type != unix.PROC_SUPER_MAGIC {
		return nil, nil
	}
	if log, err := safefile.OpenFile("/dev/kmsg", os.O_RDONLY|unix.O_NONBLOCK, 0); err == nil {
		return nil, log.Close()
	}
	kernel, err := ID()
	if err != nil {
		return nil, err
	}
	stat, err := safefile.Bytes("/proc/1/stat", 4<<10)
	if err != nil {
		return nil, fmt.Errorf("read the start time of the container: %w", err)
	}
	started, err := startTime(string(stat))
	return &ContainerBoot{Kernel: kernel, Init: started}, err
}

// startTime returns field 22 of /proc/PID/stat. Field 2 is a name in parentheses, which may contain anything.
func startTime(stat string) (string, error) {
	const afterName = 22 - 3
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(fields) <= afterName || strings.Trim(fields[afterName], "0123456789") != "" {
		return "", fmt.Errorf("read the start time of the container: /proc/1/stat has an unexpected format: %.80q", stat)
	}
	return fields[afterName], nil
}

// ID returns the boot ID of the run. The first run in each boot of the kernel has the kernel's own,
// as it had with earlier agents, so that an upgrade of the agent is not taken for a reboot.
func (c ContainerBoot) ID(state string) (string, error) {
	first, err := firstContainerBoot(state)
	if err != nil || first.Kernel != c.Kernel || first.Init == c.Init {
		return c.Kernel, err
	}
	return c.Kernel + "-" + c.Init, nil
}

// Remember records the run if it is the first since the kernel booted.
func (c ContainerBoot) Remember(state string) error {
	first, err := firstContainerBoot(state)
	if err == nil && first.Kernel == c.Kernel {
		return nil
	}
	return safefile.ReplaceJSON(filepath.Join(state, containerBootFile), c, "", 0o644)
}

func firstContainerBoot(state string) (first ContainerBoot, err error) {
	path := filepath.Join(state, containerBootFile)
	data, err := safefile.Bytes(path, 1<<10)
	if errors.Is(err, fs.ErrNotExist) {
		return first, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &first)
	}
	if err != nil {
		return first, fmt.Errorf("read %s: %w", path, err)
	}
	return first, nil
}
