package wayin

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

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
func (c Checker) listeners() ([]listener, error) {
	v4, err := c.listenersIn("tcp")
	v6, err6 := c.listenersIn("tcp6")
	if errors.Is(err6, fs.ErrNotExist) { // no IPv6
		err6 = nil
	}
	return append(v4, v6...), errors.Join(err, err6)
}

func (c Checker) listenersIn(table string) (all []listener, err error) {
	f, err := safefile.Open(c.path("proc/net/" + table))
	if err != nil {
		return nil, fmt.Errorf("list listening sockets: %w", err)
	}
	defer f.Close()
	const listening = "0A"
	lines := bufio.NewScanner(f)
	lines.Scan() // the heading
	for lines.Scan() {
		row := strings.Fields(lines.Text())
		if len(row) < 10 || row[3] != listening { // the kernel lists the listeners first
			break
		}
		if at, ok := procnet.Endpoint(row[1]); ok {
			all = append(all, listener{at, "socket:[" + row[9] + "]"})
		}
	}
	return all, lines.Err()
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
