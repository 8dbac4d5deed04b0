package wayin

import (
	"net/netip"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/procnet"
)

// listener is a listening TCP socket. Its link is what /proc/PID/fd shows for it.
type listener struct {
	at   netip.AddrPort
	link string
}

// address returns the IPv4 address at which this host can reach the listener.
func (l listener) address() (netip.AddrPort, bool) {
	addr := l.at.Addr()
	if addr.IsUnspecified() {
		addr = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return netip.AddrPortFrom(addr, l.at.Port()), addr.Is4() && !addr.IsLinkLocalUnicast()
}

// mayAccept reports whether the kernel could give the listener a connection to an address.
func (l listener) mayAccept(to netip.AddrPort) bool {
	addr := l.at.Addr()
	return l.at.Port() == to.Port() && (addr.IsUnspecified() || addr == to.Addr())
}

// listeners returns those of the host's network namespace.
func (c Checker) listeners() (all []listener, err error) {
	sockets, err := procnet.Listeners(c.Root)
	for _, s := range sockets {
		all = append(all, listener{s.Local, "socket:[" + s.Inode + "]"})
	}
	return all, err
}

// maxDescriptors bounds the search in a process.
const maxDescriptors = 16384

// openFiles returns the links of a process's descriptors.
func (c Checker) openFiles(pid string) map[string]bool {
	dir, links := c.path("proc/"+pid+"/fd"), map[string]bool{}
	names, _ := safefile.Names(dir, maxDescriptors) // a process that has ended has none
	for _, name := range names {
		if link, err := os.Readlink(filepath.Join(dir, name)); err == nil {
			links[link] = true
		}
	}
	return links
}
