package workloads

import (
	"os"
	"path/filepath"
	"slices"
)

// product is a runtime that afloat can ask.
type product struct {
	name string
	// daemons are the alternative services that may serve it. Podman has none.
	daemons []daemon
	// stopsWorkloads is set if the workloads stop with the daemon.
	stopsWorkloads bool
	// programs are the patterns of the names of the programs that start its workloads.
	programs []string
	open     func(c *Checker, socket string) runtime
}

type daemon struct{ unit, socket string }

const (
	dockerName  = "Docker"
	podmanName  = "Podman"
	libvirtName = "libvirt"
)

var products = []product{
	{
		name:           dockerName,
		daemons:        []daemon{{"docker.service", "run/docker.sock"}, {"snap.docker.dockerd.service", "run/docker.sock"}},
		stopsWorkloads: true,
		programs:       []string{"runc", "crun", "containerd-shim*", "containerd", "dockerd"},
		open:           func(c *Checker, socket string) runtime { return docker{c.Root, socket} },
	},
	{
		name:     podmanName,
		programs: []string{"crun", "runc", "conmon", "podman", "netavark", "aardvark-dns"},
		open:     func(c *Checker, _ string) runtime { return podman{c.Run} },
	},
	{
		name:     "containerd",
		daemons:  []daemon{{"containerd.service", "run/containerd/containerd.sock"}},
		programs: []string{"runc", "crun", "containerd-shim*", "containerd", "kubelet"},
		open:     func(c *Checker, socket string) runtime { return containerd{c.Ask, socket} },
	},
	{
		name:     libvirtName,
		daemons:  []daemon{{"virtqemud.service", "run/libvirt/virtqemud-sock"}, {"libvirtd.service", "run/libvirt/libvirt-sock"}},
		programs: []string{"qemu-system-*", "qemu-kvm", "virtqemud", "libvirtd"},
		open: func(c *Checker, socket string) runtime {
			return libvirt{c.Ask, socket, filepath.Join(c.Root, "var/log/libvirt/qemu")}
		},
	},
}

func productNamed(name string) product {
	return products[slices.IndexFunc(products, func(p product) bool { return p.name == name })]
}

// programDirs are where packages put those programs.
var programDirs = []string{"/usr/bin", "/usr/sbin", "/usr/libexec", "/usr/libexec/podman", "/usr/lib/podman"}

// maxPrograms bounds the files of a reading. QEMU has a program for each architecture, and one package for several.
const maxPrograms = 48

// programsOf returns the installed programs of a product.
func (c *Checker) programsOf(name string) (files []string) {
	p := productNamed(name)
	for _, dir := range programDirs {
		entries, _ := os.ReadDir(filepath.Join(c.Root, dir)) // not every distribution has each
		for _, entry := range entries {
			matches := slices.ContainsFunc(p.programs, func(pattern string) bool {
				matched, _ := filepath.Match(pattern, entry.Name()) // the patterns are valid
				return matched
			})
			if matches && !entry.IsDir() && len(files) < maxPrograms {
				files = append(files, filepath.Join(dir, entry.Name()))
			}
		}
	}
	return files
}
