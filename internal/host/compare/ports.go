package compare

import (
	"iter"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/software"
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
	for inode := range SocketsOf(p) {
		if port, listens := all[inode]; listens {
			held = append(held, port)
			delete(all, inode)
		}
	}
	return held
}

// Bound is the address of a listening socket.
type Bound struct {
	software.Socket
	// File has the low bits of the inode of a Unix socket's file.
	File uint32
	// Waiting counts the connections that it has yet to accept.
	Waiting uint32
}

// Bound returns the listening sockets of the host's own network namespace, by inode.
func (h *Host) Bound() (map[string]Bound, error) {
	open, err := h.sockets()
	return open.bound, err
}

// SocketsOf yields the inode of each socket of a process, and the link in /proc that leads to it.
func SocketsOf(p unit.Process) iter.Seq2[string, string] {
	return func(yield func(inode, link string) bool) {
		names, _ := safefile.Names(filepath.Join(p.Dir, "fd"), maxDescriptors) // it may have ended
		for _, name := range names {
			link := filepath.Join(p.Dir, "fd", name)
			if inode := SocketAt(link); inode != "" && !yield(inode, link) {
				return
			}
		}
	}
}

// SocketAt returns the inode of the socket that a link in /proc leads to, or "".
func SocketAt(link string) string {
	target, _ := os.Readlink(link) // it may have been closed
	if inode, isSocket := strings.CutPrefix(target, "socket:["); isSocket {
		return strings.TrimSuffix(inode, "]")
	}
	return ""
}
