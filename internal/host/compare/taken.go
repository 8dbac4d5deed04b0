package compare

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/host/procnet"
	"github.com/afloat-project/afloat/internal/host/unit"
)

// Any user can take an unprivileged port while its service restarts. The service then fails with every version.

// port is where a service listened before a change.
type port struct {
	protocol string
	number   uint16
	loopback bool
	// address is Entry.Address.
	address string
}

func portOf(e Entry) (p port, ok bool) {
	protocol, rest, _ := strings.Cut(e.Name, ":")
	rest, loopback := strings.CutPrefix(rest, "localhost:")
	number, err := strconv.ParseUint(rest, 10, 16)
	return port{protocol, uint16(number), loopback, e.Address}, e.Kind == Listener && protocol != "unix" && err == nil
}

// collides reports whether a socket at some address is in the way of the port.
func (p port) collides(at netip.AddrPort) bool {
	switch {
	case at.Port() != p.number:
		return false
	case at.Addr().IsUnspecified():
		return true
	case p.loopback:
		return at.Addr().IsLoopback()
	}
	return p.address == "" || p.address == at.Addr().String()
}

// isPerson reports whether a user is none that a package's service may run as.
func isPerson(uid uint32) bool {
	const firstPerson, firstDynamic, nobody = 1000, 61184, 65534
	return uid >= firstPerson && (uid < firstDynamic || uid > nobody)
}

// Taken describes a port that a service had in a snapshot, and that an ordinary user holds now. It returns "" if there is none.
func (h *Host) Taken(before Snapshot, service string) (string, error) {
	for _, e := range before {
		p, isPort := portOf(e)
		if !isPort || e.Unit != service {
			continue
		}
		var sharers []string
		for _, other := range before {
			if other.Kind == Listener && other.Name == e.Name {
				sharers = append(sharers, other.Unit)
			}
		}
		holder, err := h.holderOf(p, sharers)
		if err != nil {
			return "", err
		}
		if holder != "" {
			return fmt.Sprintf("%s has taken its port %s", holder, e.Name), nil
		}
	}
	return "", nil
}

// holderOf names the outsider who holds a port. The services that have shared the port are none.
func (h *Host) holderOf(p port, services []string) (string, error) {
	first, err := h.socketsAt(p)
	if err != nil {
		return "", err
	}
	processes, err := unit.Processes(h.Root)
	if err != nil {
		return "", err
	}
	own, running := map[string]bool{}, false
	for _, name := range services {
		for _, process := range processes[name] {
			running = true
			for inode := range SocketsOf(process) {
				own[inode] = true
			}
		}
	}
	// A service that keeps exiting may have opened or closed a socket since the first reading.
	second, err := h.socketsAt(p)
	if uid, found := outsiderIn(first, second, own, running); found {
		return fmt.Sprintf("user %d", uid), nil
	}
	unlisted := len(first)+len(second) == 0
	if unlisted && !running && p.isBound() {
		return "a socket that does not listen", nil
	}
	return "", err
}

// outsiderIn returns the user of a socket that is in both readings, and is none of the service's own.
// It compares inodes, because the socket's owner can change its state and queue.
func outsiderIn(first, second []procnet.Socket, own map[string]bool, serviceRuns bool) (uid uint32, found bool) {
	for _, s := range second {
		lasts := slices.ContainsFunc(first, func(earlier procnet.Socket) bool { return earlier.Inode == s.Inode })
		ofService := own[s.Inode] || isAccepted(s, serviceRuns)
		if isPerson(s.UID) && lasts && !ofService {
			return s.UID, true
		}
	}
	return 0, false
}

// isAccepted reports whether a socket may be a connection that a running service has handed to another process.
func isAccepted(s procnet.Socket, serviceRuns bool) bool {
	return serviceRuns && s.State != procnet.Listening && s.State != procnet.Unconnected
}

// socketsAt returns the sockets in any state that are in the way of a port.
func (h *Host) socketsAt(p port) (found []procnet.Socket, err error) {
	const enough = 1000 // the listeners come first
	err = procnet.Each(h.Root, p.protocol, func(s procnet.Socket) bool {
		if p.collides(s.Local) {
			found = append(found, s)
		}
		return len(found) < enough
	})
	return found, err
}

// isBound reports whether a TCP port is in use for IPv4. The tables lack a socket that is bound and nothing more.
// The test does not listen, so it is in the way of no server that sets SO_REUSEADDR.
func (p port) isBound() bool {
	at := &unix.SockaddrInet4{Port: int(p.number)}
	if address, err := netip.ParseAddr(p.address); err == nil && address.Is4() {
		at.Addr = address.As4()
	} else if p.loopback {
		at.Addr = [4]byte{127, 0, 0, 1}
	} else if p.address != "" {
		return false
	}
	if p.protocol != "tcp" {
		return false
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer func() { _ = unix.Close(fd) }()
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1) == nil && errors.Is(unix.Bind(fd, at), unix.EADDRINUSE)
}
