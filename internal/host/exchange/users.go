package exchange

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// provides says whether a target of device-mapper is the module's: that is how the kernel
// finds the module for a table.
func (b build) provides(target string) bool {
	return slices.ContainsFunc(append([]string{b.Name}, b.Aliases...), func(name string) bool {
		return strings.ReplaceAll(name, "-", "_") == "dm_"+strings.ReplaceAll(target, "-", "_")
	})
}

// devices are all that use a module. It is an error if anybody else does.
func (h *Host) devices(b build) ([]device, error) {
	folder := h.path("sys/module", b.Name)
	text, err := safefile.ReadFile(filepath.Join(folder, "refcnt"))
	if err != nil {
		return nil, fmt.Errorf("read the use count of module %s: %w (a module that cannot be unloaded cannot be swapped)", b.Name, err)
	}
	uses, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return nil, fmt.Errorf("read the use count of module %s: %w", b.Name, err)
	}
	if others := append(h.others(folder), links(b)...); len(others) > 0 {
		return nil, fmt.Errorf("module %s is in use by %s", b.Name, strings.Join(others, ", "))
	}
	if uses == 0 {
		return nil, nil
	}
	m, err := openMapper(h.path("dev"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, inUse(b, uses)
	}
	if err != nil {
		return nil, err
	}
	defer m.close()
	devices, known, err := m.using(b)
	if err != nil {
		return nil, err
	}
	if known != uses {
		return nil, inUse(b, uses-known)
	}
	return devices, errors.Join(h.spares(devices), h.apart(devices))
}

// apart refuses devices that may have to do with each other, as a snapshot has with its
// origin and a thin volume with its pool: one cannot go on while the other waits.
func (h *Host) apart(devices []device) error {
	for i, d := range devices {
		below := map[string]string{}
		for _, disk := range d.Disks {
			h.add(below, number(disk), d.Name)
		}
		for j, other := range devices {
			shared := slices.ContainsFunc(other.Disks, func(disk uint64) bool { return slices.Contains(d.Disks, disk) })
			if i != j && (below[number(other.Dev)] != "" || shared) {
				return fmt.Errorf("devices %s and %s are stacked or share a disk, so the module may keep shared state for them; reboot the host instead", d.Name, other.Name)
			}
		}
	}
	return nil
}

func inUse(b build, uses int) error {
	return fmt.Errorf("module %s is in use outside device-mapper (use count: %d); check with lsof and lsmod", b.Name, uses)
}

// using finds the devices with targets of a module, and counts those.
func (m *mapper) using(b build) (devices []device, uses int, err error) {
	names, err := m.names()
	if err != nil {
		return nil, 0, err
	}
	for _, name := range names {
		now, table, err := m.table(name)
		if isAbsent(err) { // it has gone meanwhile
			continue
		}
		if err != nil {
			return nil, 0, err
		}
		before := uses
		for _, t := range table {
			if b.provides(t.Type) {
				uses++
			}
		}
		switch {
		case uses == before:
			continue
		case now.waiting, now.suspended:
			return nil, 0, fmt.Errorf("another program is changing device %s; check with \"dmsetup info %[1]s\"", name)
		}
		d := device{Name: name, Dev: now.dev, Table: table, ReadOnly: now.readOnly}
		if d.Disks, err = m.below(name); err != nil {
			return nil, 0, err
		}
		devices = append(devices, d)
	}
	return devices, uses, nil
}

// others names who uses a module by what it has below /sys/module: other modules, and
// hardware that it drives. The latter does not count as a use to the kernel.
func (h *Host) others(folder string) []string {
	var names []string
	holders, _ := os.ReadDir(filepath.Join(folder, "holders")) // there is none without any
	for _, e := range holders {
		names = append(names, "module "+e.Name())
	}
	driven, _ := filepath.Glob(filepath.Join(folder, "drivers/*/*/subsystem"))
	for _, path := range driven {
		names = append(names, "device "+filepath.Base(filepath.Dir(path)))
	}
	return names
}

// links names network devices that are a module's own, such as a tunnel: they would go
// with it, and the kernel does not count them.
func links(b build) []string {
	all, err := net.Interfaces()
	if err != nil {
		return []string{"possibly a network device: " + err.Error()}
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return []string{"possibly a network device: " + err.Error()}
	}
	defer unix.Close(socket)
	var names []string
	for _, link := range all {
		info, err := unix.IoctlGetEthtoolDrvinfo(socket, link.Name)
		if err != nil { // it has no driver to tell of
			continue
		}
		driver := unix.ByteSliceToString(info.Driver[:])
		if driver == b.Name || slices.Contains(b.Aliases, "rtnl-link-"+driver) {
			names = append(names, "network device "+link.Name)
		}
	}
	return names
}
