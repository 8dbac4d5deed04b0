package compare

import (
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/unit"
)

// Port is a listening TCP or UDP socket.
type Port struct {
	// Name is the protocol and the number, such as "tcp:80".
	Name     string
	Loopback bool
}

// Ports are the listening sockets of the host's own network namespace, by inode.
type Ports map[string]Port

// Ports returns the host's TCP and UDP listeners, also those of the kernel.
func (h *Host) Ports() (Ports, error) {
	open, err := h.sockets()
	maps.DeleteFunc(open.byInode, func(_ string, s socket) bool { return strings.HasPrefix(s.name, "unix:") })
	all := Ports{}
	for inode, s := range open.byInode {
		name := strings.Replace(s.name, ":localhost:", ":", 1)
		all[inode] = Port{Name: name, Loopback: name != s.name}
	}
	return all, err
}

// Take removes the ports that a process holds, and returns them.
func (all Ports) Take(p unit.Process) (held []Port) {
	names, _ := safefile.Names(filepath.Join(p.Dir, "fd"), maxDescriptors) // it may have ended
	for _, name := range names {
		target, _ := os.Readlink(filepath.Join(p.Dir, "fd", name))
		inode, isSocket := strings.CutPrefix(strings.TrimSuffix(target, "]"), "socket:[")
		if port, listens := all[inode]; isSocket && listens {
			held = append(held, port)
			delete(all, inode)
		}
	}
	return held
}
