package answer

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/software"
)

// survey is who listens where on the host, at one time.
type survey struct {
	root string
	// bound and holders have the inodes of sockets as keys. One that only systemd or a user holds has no holder.
	bound   map[string]compare.Bound
	holders map[string]holder
	servers []*server
	// listens has each service that has a process.
	listens   map[string]bool
	addresses []netip.Addr
	// fail2ban is set if that program runs.
	fail2ban bool
}

// server is a known program of a service, with its workers.
type server struct {
	unit      string
	program   software.Program
	running   software.Running
	endpoints []software.Endpoint
}

// holder is a service's process with a listening socket.
type holder struct {
	unit, program string
	// inode is the socket's, and link the process's descriptor in /proc.
	inode, link string
	// server is nil unless the process belongs to one.
	server *server
}

func (h holder) stillHolds() bool { return compare.SocketAt(h.link) == h.inode }

// maxHolders is how many of a service's oldest processes are searched for listeners.
const maxHolders = 64

func surveyOf(root string) (*survey, error) {
	bound, err := (&compare.Host{Root: root}).Bound()
	if err != nil {
		return nil, err
	}
	processes, err := unit.Processes(root)
	if err != nil {
		return nil, err
	}
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return nil, fmt.Errorf("list the host's addresses: %w", err)
	}
	s := &survey{root: root, bound: bound, holders: map[string]holder{}, listens: map[string]bool{}}
	for _, a := range addresses {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			s.addresses = append(s.addresses, prefix.Addr())
		}
	}
	for _, name := range slices.Sorted(maps.Keys(processes)) {
		if name != restart.Manager && !unit.OfUser(name) {
			s.addService(name, unit.MembersOf(processes[name], 0))
		}
	}
	for _, known := range s.servers {
		known.endpoints = known.program.Answer.Endpoints(known.running)
	}
	return s, nil
}

// addService adds the servers and listeners of a service. A process is the service itself unless it descends from
// one that listens, and so may serve a session or a script. A supervisor is exempt from that.
func (s *survey) addService(name string, own unit.Members) {
	serverOf, mayStart := map[int]*server{}, map[int]bool{}
	s.listens[name] = false
	for _, p := range own.All[:min(len(own.All), maxHolders)] { // a parent is older than its child
		s.fail2ban = s.fail2ban || strings.HasPrefix(p.Name, "fail2ban-") || p.Name == "f2b/server"
		isService, hasParent := mayStart[p.Parent]
		if !hasParent {
			likeMain := p.UID == own.Main.UID && p.Program == own.Main.Program
			isService = likeMain || (p.Started-own.Main.Started).Abs() < unit.Startup
		}
		program := software.OfProcess(p.Program, p.Name, p.Arguments)
		if parent := serverOf[p.Parent]; parent != nil && parent.program.Name == program.Name {
			serverOf[p.PID] = parent
		} else if isService && program.Name != "" && !s.isContained(p) {
			serverOf[p.PID] = &server{unit: name, program: program, running: p.Running(s.root)}
			s.servers = append(s.servers, serverOf[p.PID])
		}
		listens := s.addHolder(holder{unit: name, program: p.Program, server: serverOf[p.PID]}, p)
		supervises := p.PID == own.Main.PID && own.Supervised
		mayStart[p.PID], s.listens[name] = isService && (!listens || supervises), s.listens[name] || listens
	}
}

// addHolder adds the listening sockets of a process, and reports whether it has any.
func (s *survey) addHolder(h holder, p unit.Process) (listens bool) {
	for h.inode, h.link = range compare.SocketsOf(p) {
		b, isListener := s.bound[h.inode]
		earlier, known := s.holders[h.inode]
		listens = listens || isListener
		inherits := earlier.server == nil && h.server != nil // from a supervisor
		if taken := known && !inherits; taken || !isListener {
			continue
		}
		s.holders[h.inode] = h
		if h.server != nil {
			h.server.running.Sockets = append(h.server.running.Sockets, b.Socket)
		}
	}
	return listens
}

// isContained reports whether a process is in a container, whose configuration is not in the host's files.
func (s *survey) isContained(p unit.Process) bool {
	own, _ := os.Readlink(filepath.Join(s.root, "proc/1/ns/pid")) // a kernel may have no namespaces
	its, _ := os.Readlink(filepath.Join(p.Dir, "ns/pid"))
	return own != "" && its != own
}

// isStarting reports whether a service runs, and listens on nothing.
func (s *survey) isStarting(name string) bool {
	listens, runs := s.listens[name]
	return runs && !listens
}

// isLocal reports whether a socket is certainly on this host. A program can bind a floating address that another host has.
func (s *survey) isLocal(to software.Socket) bool {
	if to.Network == "unix" { // without unix_diag, no Unix socket is known
		return slices.ContainsFunc(slices.Collect(maps.Values(s.bound)), func(b compare.Bound) bool { return b.Network == "unix" })
	}
	return to.Address.Addr().IsLoopback() || slices.Contains(s.addresses, to.Address.Addr())
}

// receivers returns the inodes of the sockets that may get a connection. The kernel prefers the exact address to a wildcard.
func (s *survey) receivers(to software.Socket) []string {
	if to.Network == "unix" {
		target, _ := filepath.EvalSymlinks(filepath.Join(s.root, to.Path)) // an abstract socket has no file
		file := fileAt(target)
		return s.inodes(func(b compare.Bound) bool {
			sameFile := file != 0 && b.File == file && filepath.Base(b.Path) == filepath.Base(target)
			return b.Path == to.Path || sameFile
		})
	}
	candidates := []netip.Addr{to.Address.Addr(), netip.IPv6Unspecified()}
	if to.Address.Addr().Is4() {
		candidates = slices.Insert(candidates, 1, netip.IPv4Unspecified())
	}
	for _, address := range candidates {
		at := software.Socket{Network: to.Network, Address: netip.AddrPortFrom(address, to.Address.Port())}
		if found := s.inodes(func(b compare.Bound) bool { return b.Socket == at }); len(found) > 0 {
			return found
		}
	}
	return nil
}

func (s *survey) inodes(keep func(compare.Bound) bool) (found []string) {
	for inode, b := range s.bound {
		if keep(b) {
			found = append(found, inode)
		}
	}
	slices.Sort(found)
	return found
}

// fileAt returns compare.Bound.File for a path, or 0.
func fileAt(path string) uint32 {
	var stat syscall.Stat_t
	if syscall.Stat(path, &stat) != nil {
		return 0
	}
	return uint32(stat.Ino)
}

// holderOf returns the holder of some sockets, if one program of one service has them all.
func (s *survey) holderOf(inodes []string) (h holder, ok bool) {
	if len(inodes) == 0 {
		return holder{}, false
	}
	h, ok = s.holders[inodes[0]]
	differs := func(inode string) bool { return s.holders[inode].unit != h.unit || s.holders[inode].server != h.server }
	return h, ok && !slices.ContainsFunc(inodes, differs)
}
