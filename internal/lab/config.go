package lab

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Config is what a lab is made of. Zero sizes take the defaults below.
type Config struct {
	Hosts []HostConfig `json:"hosts"`
	// Guest is the path of the guest helper; Agent that of afloat-agent,
	// "" for guests without one. Full guests install Package, its .deb.
	Guest   string `json:"guest"`
	Agent   string `json:"agent,omitempty"`
	Package string `json:"package,omitempty"`
	// MemoryMB of each guest: at least 128, the kernel panics below 112. Full
	// guests have 512 at least.
	MemoryMB int `json:"memory_mb"`
	// DiskMB of each guest's data disk, sparse.
	DiskMB int `json:"disk_mb"`
	// Modules are loaded in each guest at boot, besides what it needs itself.
	Modules []string `json:"modules,omitempty"`
	// Loadable are modules that hosts have on disk, and load on demand.
	Loadable []string
	// Open are ports of each guest that this machine and the other guests reach, see Host.Ports.
	Open []int `json:"open,omitempty"`
}

// HostConfig is one guest.
type HostConfig struct {
	Name string `json:"name"`
	// Kernel of a full guest is the one that its image boots unless told
	// otherwise; it needs no files.
	Kernel Kernel `json:"kernel"`
	// Image is the disk that a full guest starts from, see package image. A
	// guest without one is of the fast tier.
	Image string `json:"image,omitempty"`
	// Container is set if Image is a root directory for systemd-nspawn. Kernel is then this machine's.
	Container bool `json:"container,omitempty"`
	// Seed is a folder that is copied to /data when the disk is made, or "".
	Seed string `json:"seed,omitempty"`
}

const (
	defaultMemoryMB = 224
	defaultDiskMB   = 96
)

// Hosts returns n hosts named h1, h2 ... that run kernel.
func Hosts(n int, kernel Kernel) []HostConfig {
	hosts := make([]HostConfig, n)
	for i := range hosts {
		hosts[i] = HostConfig{Name: fmt.Sprintf("h%d", i+1), Kernel: kernel}
	}
	return hosts
}

func (c Config) withDefaults() Config {
	c.MemoryMB = cmp.Or(c.MemoryMB, defaultMemoryMB)
	c.DiskMB = cmp.Or(c.DiskMB, defaultDiskMB)
	return c
}

// labFiles returns the paths of the files that a Debian host has in /lab, by their names there.
func (c Config) labFiles() map[string]string {
	files := map[string]string{"lab-guest": c.Guest}
	if c.Package != "" {
		files[packageFile] = c.Package
	}
	return files
}

var hostName = lazy.Regexp(`^[a-z0-9][a-z0-9-]{0,31}$`)

func (c Config) validate() error {
	switch {
	case len(c.Hosts) == 0:
		return errors.New("lab has no hosts")
	case c.Guest == "":
		return errors.New("lab has no guest helper")
	case c.MemoryMB < 128 || c.MemoryMB > 16384:
		return fmt.Errorf("%d MB of memory: expected 128 to 16384", c.MemoryMB)
	case c.DiskMB < 16 || c.DiskMB > 16384:
		return fmt.Errorf("%d MB of disk: expected 16 to 16384", c.DiskMB)
	}
	for _, port := range c.Open {
		if port < 1 || port > 65535 {
			return fmt.Errorf("port %d to open: expected 1 to 65535", port)
		}
	}
	seen := map[string]bool{}
	for _, h := range c.Hosts {
		if !hostName().MatchString(h.Name) {
			return fmt.Errorf("host name %q: expected 1 to 32 characters from a-z, 0-9 and -", h.Name)
		}
		if seen[h.Name] {
			return fmt.Errorf("duplicate host %s", h.Name)
		}
		seen[h.Name] = true
	}
	return nil
}
