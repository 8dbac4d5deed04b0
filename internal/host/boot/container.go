package boot

import (
	"os"
	"path/filepath"
	"slices"
)

// containerMarks are the files that systemd, systemd-nspawn, Podman and Docker create in a container.
var containerMarks = []string{"run/systemd/container", "run/host/container-manager", "run/.containerenv", ".dockerenv"}

// InContainer reports whether the system at root runs in a container, whose kernel is another host's.
func InContainer(root string) bool {
	return slices.ContainsFunc(containerMarks, func(name string) bool {
		_, err := os.Stat(filepath.Join(root, name))
		return err == nil
	})
}
