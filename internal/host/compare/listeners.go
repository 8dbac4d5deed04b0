package compare

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/procnet"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/software"
)

// socket is a listening socket. Its name is tcp:80, udp:53, tcp:localhost:5432 or unix:/run/app.sock.
type socket struct {
	name string
	// address is set if it is bound to one address that is not a loopback address.
	address string
}

// sockets are the listening sockets of the host's own network namespace.
type sockets struct {
	byInode map[string]socket
	// bound has the address of each, also of the Unix sockets that are not compared.
	bound map[string]Bound
	// low and high are the range of ports that the kernel assigns.
	low, high uint16
	// lacksUnix is set if the Unix sockets are unknown.
	lacksUnix bool
}

// serves reports whether a client that could reach the named listener still finds one.
func (s sockets) serves(name string) bool {
	public := strings.Replace(name, ":localhost:", ":", 1)
	for _, open := range s.byInode {
		if open.name == name || open.name == public {
			return true
		}
	}
	return s.lacksUnix && strings.HasPrefix(name, "unix:")
}

// replaces reports whether a service may have opened one listener in place of another, because it
// leaves the choice of the port to the kernel or to bindresvport(3), as RPC services do.
func (s sockets) replaces(now, before string, isNew bool) bool {
	within := func(low, high uint16) bool {
		return !slices.ContainsFunc([]string{now, before}, func(name string) bool {
			port, err := strconv.ParseUint(name[strings.LastIndexByte(name, ':')+1:], 10, 16)
			return err != nil || uint16(port) < low || uint16(port) > high
		})
	}
	if isNew {
		return within(s.low, s.high) || within(512, 1023)
	}
	// A tuned host's range also covers configured ports, such as 8080.
	const defaultLow = 32768
	return within(max(s.low, defaultLow), s.high)
}

const dhcpClient, dhcp6Client = 68, 546

func (h *Host) sockets() (sockets, error) {
	s := sockets{byInode: map[string]socket{}, bound: map[string]Bound{}, low: 32768, high: 60999}
	if text, err := safefile.ReadFile(filepath.Join(h.Root, "proc/sys/net/ipv4/ip_local_port_range")); err == nil {
		_, _ = fmt.Sscan(string(text), &s.low, &s.high) // the defaults stay
	}
	listening, errTCP := procnet.Listeners(h.Root)
	for _, row := range listening {
		s.addInternet("tcp", row)
	}
	errUDP := procnet.Each(h.Root, "udp", func(row procnet.Socket) bool {
		if s.servesUDP(row) {
			s.addInternet("udp", row)
		}
		return true
	})
	s.lacksUnix = s.addUnix() != nil // the kernel may be unable to load unix_diag
	return s, errors.Join(errTCP, errUDP)
}

// servesUDP reports whether a UDP socket is that of a server.
func (s sockets) servesUDP(row procnet.Socket) bool {
	port := row.Local.Port()
	ofDHCPClient, chosenByKernel := port == dhcpClient || port == dhcp6Client, port >= s.low && port <= s.high
	return !ofDHCPClient && !chosenByKernel && row.State == procnet.Unconnected
}

// addInternet takes a listening socket.
func (s sockets) addInternet(protocol string, row procnet.Socket) {
	at := row.Local
	open := socket{name: fmt.Sprintf("%s:%d", protocol, at.Port())}
	if at.Addr().IsLoopback() {
		open.name = fmt.Sprintf("%s:localhost:%d", protocol, at.Port())
	} else if !at.Addr().IsUnspecified() {
		open.address = at.Addr().String()
	}
	s.byInode[row.Inode], s.bound[row.Inode] = open, Bound{Socket: software.Socket{Network: protocol, Address: at}, Waiting: row.Received}
}

// maxDescriptors bounds the search in a process. Listeners are opened early, so they have low numbers.
const maxDescriptors = 4096

// lastingListeners is listeners, after the time that it takes to know whether a wrapper's new child lasts.
func (h *Host) lastingListeners(ctx context.Context, units []unit.Details) ([]Entry, error) {
	all, undecided, err := h.listeners(units)
	if err != nil || undecided == 0 {
		return all, err
	}
	if err := wait.Sleep(ctx, undecided); err != nil {
		return nil, err
	}
	all, _, err = h.listeners(units)
	return all, err
}

// listeners returns what some services listen on, and the time after which a further listener would count.
func (h *Host) listeners(units []unit.Details) (all []Entry, undecided time.Duration, err error) {
	if len(units) == 0 {
		return nil, 0, nil
	}
	open, err := h.sockets()
	if err != nil {
		return nil, 0, err
	}
	processes, err := unit.Processes(h.Root)
	var boot unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &boot); err != nil {
		return nil, 0, fmt.Errorf("read clock: %w", err)
	}
	for _, u := range units {
		entries, after := open.listenersOf(u, unit.MembersOf(processes[u.Name], u.MainPID), time.Duration(boot.Nano()))
		all, undecided = append(all, entries...), max(undecided, after)
	}
	return all, undecided, err
}

// listenersOf returns what one service listens on. A process that has started later than its service counts
// only with a fixed port, and only if the service is there to run it: below a known supervisor, or as the
// long-lived child of a main process that listens on nothing. A server's own children serve a session or a script.
func (s sockets) listenersOf(u unit.Details, own unit.Members, uptime time.Duration) (all []Entry, undecided time.Duration) {
	if len(own.All) == 0 {
		return nil, 0
	}
	held, later := map[string]socket{}, map[string]socket{}
	s.heldBy(own.Main, held)
	onlyStarts := len(held) == 0
	for _, p := range own.All {
		early := p.Started-own.All[0].Started < unit.Startup
		wrapped, age := onlyStarts && p.Parent == own.Main.PID && p.UID == own.Main.UID, uptime-p.Started
		switch {
		case p.PID == own.Main.PID:
		case early && !own.Supervised:
			s.heldBy(p, held)
		case own.Supervised, wrapped && age >= unit.Startup:
			s.heldBy(p, later)
		case wrapped && s.hasFixedPort(p):
			undecided = max(undecided, min(unit.Startup-age, unit.Startup))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(held)) {
		all = append(all, Entry{Kind: Listener, Name: name, Unit: u.Name, Touched: true, Address: held[name].address})
	}
	for _, name := range slices.Sorted(maps.Keys(later)) {
		if _, inherited := held[name]; !inherited && !s.replaces(name, name, false) {
			all = append(all, Entry{Kind: Listener, Name: name, Unit: u.Name, Touched: true, Supervised: true, Address: later[name].address})
		}
	}
	return all, undecided
}

func (s sockets) hasFixedPort(p unit.Process) bool {
	held := map[string]socket{}
	s.heldBy(p, held)
	return slices.ContainsFunc(slices.Collect(maps.Keys(held)), func(name string) bool { return !s.replaces(name, name, false) })
}

// heldBy adds the listening sockets of a process.
func (s sockets) heldBy(p unit.Process, held map[string]socket) {
	for inode := range SocketsOf(p) {
		found, listens := s.byInode[inode]
		if earlier, known := held[found.name]; listens && (!known || earlier.address != "") {
			held[found.name] = found
		}
	}
}

// Reachable returns a function that reports whether some processes have a socket that other machines can connect to.
func (h *Host) Reachable() (func([]unit.Process) bool, error) {
	open, err := h.sockets()
	maps.DeleteFunc(open.byInode, func(_ string, s socket) bool {
		return strings.HasPrefix(s.name, "unix:") || strings.Contains(s.name, ":localhost:")
	})
	return func(processes []unit.Process) bool {
		held := map[string]socket{}
		for i := 0; i < len(processes) && len(held) == 0 && len(open.byInode) > 0; i++ {
			if processes[i].Started-processes[0].Started < unit.Startup {
				open.heldBy(processes[i], held)
			}
		}
		return len(held) > 0
	}, err
}
