package probe

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/compare"
	systemd "github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/software"
)

// Limits of the look at what a host serves. A socket that is left over counts as an unknown service.
const (
	servingLimit = 10 * time.Second
	// maxHolders is how many of a service's oldest processes may own its listeners.
	maxHolders      = 64
	maxListenerName = 64 // bytes
)

// Serving describes what the host offers on the network. It returns nil for a host without systemd.
//
// It starts from the sockets, so that a listener outside of any service is not missed.
func (h *Host) Serving() (*peers.Serving, error) {
	if h.Bare {
		return nil, nil
	}
	ports, err := (&compare.Host{Root: h.Root}).Ports()
	if err != nil {
		return nil, err
	}
	processes, err := systemd.Processes(h.Root)
	if err != nil {
		return nil, err
	}
	guests, err := h.runsGuests()
	if err != nil {
		return nil, err
	}
	all := listenersOf(ports, processes)
	return &peers.Serving{Listeners: all[:min(len(all), peers.MaxListeners)], Incomplete: len(all) > peers.MaxListeners,
		Guests: guests, ForwardsTCP: h.routesToLoopback() || h.runsForwarder(processes)}, nil
}

// listenersOf names the owner of each port, which it takes from ports.
func listenersOf(ports compare.Ports, processes map[string][]systemd.Process) (all []peers.Listener) {
	end := time.Now().Add(servingLimit)
	for _, unit := range slices.Sorted(maps.Keys(processes)) { // the units of users, which may be many, come late
		if unit == restart.Manager {
			continue
		}
		holders := processes[unit][:min(len(processes[unit]), maxHolders)]
		own := systemd.WithoutJobs(holders, holders[0].PID)
		for _, p := range holders {
			if len(ports) == 0 || time.Now().After(end) {
				break
			}
			l := peers.Listener{Program: listenerName(filepath.Base(cmp.Or(p.Program, p.Name)))}
			if !systemd.OfUser(unit) && slices.Contains(own, p) {
				l.Service = listenerName(peers.BaseName(unit))
			}
			for _, port := range ports.Take(p) {
				l.Loopback = port.Loopback
				all = append(all, l)
			}
		}
	}
	if time.Now().Before(end) {
		for _, manager := range processes[restart.Manager] {
			ports.Take(manager) // a socket that only systemd holds has no running service
		}
	}
	for _, port := range ports {
		all = append(all, peers.Listener{Program: port.Name, Loopback: port.Loopback})
	}
	rank := map[bool]int{true: 1}
	ordering.Sort(all, func(a, b peers.Listener) int {
		return cmp.Or(rank[a.Loopback]-rank[b.Loopback], cmp.Compare(a.Service, b.Service), cmp.Compare(a.Program, b.Program))
	})
	return slices.Compact(all)
}

// listenerName makes a name fit for a report. A user can give a program any name.
func listenerName(name string) string {
	name = strings.Map(func(c rune) rune {
		if c <= ' ' || c > '~' {
			return '?'
		}
		return c
	}, name)
	return name[:min(len(name), maxListenerName)]
}

// guestRunner matches the programs of which each container or virtual machine has one.
var guestRunner = lazy.Regexp(`^(containerd-shim.*|conmon|lxc-start|systemd-nspawn|qemu-(system-.*|kvm)|kvm|firecracker|cloud-hypervisor|VBoxHeadless|xl)$`)

// runsGuests reports whether any process runs a guest, or is in a container. An idle runtime does not count.
func (h *Host) runsGuests() (bool, error) {
	proc := filepath.Join(h.Root, "proc")
	entries, err := os.ReadDir(proc)
	if err != nil {
		return false, err
	}
	link := func(pid, name string) string {
		target, _ := os.Readlink(filepath.Join(proc, pid, name)) // it may have ended, or be no process
		return target
	}
	own := link("1", "ns/pid")
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		namespace := link(e.Name(), "ns/pid")
		contained := namespace != "" && namespace != own
		return contained || guestRunner().MatchString(filepath.Base(systemd.InstalledName(link(e.Name(), "exe"))))
	}), nil
}

// routesToLoopback reports whether the firewall's rules may redirect other hosts to a loopback address.
func (h *Host) routesToLoopback() bool {
	dir := filepath.Join(h.Root, "proc/sys/net/ipv4/conf")
	interfaces, _ := os.ReadDir(dir) // a kernel without IPv4 routes nothing there
	return slices.ContainsFunc(interfaces, func(e os.DirEntry) bool {
		value, _ := safefile.Bytes(filepath.Join(dir, e.Name(), "route_localnet"), 16) // the interface may be gone
		return e.Name() != "lo" && strings.TrimSpace(string(value)) == "1"
	})
}

// runsForwarder reports whether a service passes plain TCP on. Of each program in a service, it asks the oldest process.
func (h *Host) runsForwarder(processes map[string][]systemd.Process) bool {
	for _, list := range processes {
		asked := map[string]bool{}
		for _, p := range list {
			if asked[p.Program] {
				continue
			}
			asked[p.Program] = true
			forwards := software.NetworkOf(filepath.Base(p.Program)).Forwards
			if forwards != nil && forwards(h.forwarder(p)) {
				return true
			}
		}
	}
	return false
}

// forwarder describes a process for the table. It reads no file that the process of another user names.
func (h *Host) forwarder(p systemd.Process) software.Running {
	r := p.Running(h.Root)
	if int64(p.UID) != int64(os.Geteuid()) {
		r.Read = func(string) ([]string, bool) { return nil, false }
	}
	return r
}
