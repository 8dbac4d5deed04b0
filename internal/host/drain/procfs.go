package drain

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/procnet"
)

// What this host's /proc shows of old workers when there is no master CLI to ask.

// process is a HAProxy process on this host.
type process struct {
	pid       int
	parent    int
	inner     string // its id in its own PID namespace, which is the one that HAProxy reports
	namespace string
	uid       string // its real user
	dir       string // its working directory
	args      []string
}

// oldProcesses returns the processes that the HAProxy worker with this id has replaced, and that still run.
func oldProcesses(worker int) ([]int, error) {
	p, ok := readProcess(worker)
	direct := ok && p.inner == strconv.Itoa(worker)
	if direct && len(p.values("-sf", "-st")) == 0 {
		return nil, nil // never reloaded, so there is no need to read all of /proc
	}
	all, err := haproxyProcesses()
	if err != nil {
		return nil, err
	}
	var old []int
	for _, current := range all {
		if direct && current.pid != worker { // any user can have that ID in a namespace of their own
			continue
		}
		for _, p := range all {
			if current.inner == strconv.Itoa(worker) && current.replaces(p) {
				old = append(old, p.pid)
			}
		}
	}
	return old, nil
}

// replaces reports whether p was started by a reload, and old before it. A reload without a master
// names only the previous process, so earlier ones are recognised by their configuration files.
func (p process) replaces(old process) bool {
	if old.uid != p.uid && old.uid != "0" { // any user can give a process HAProxy's name and arguments
		return false
	}
	told := p.values("-sf", "-st")
	if len(told) == 0 || p.namespace != old.namespace || old.pid == p.parent || slices.Equal(p.args, old.args) { // its master, itself, or a sibling by nbproc
		return false
	}
	files := p.values("-f", "--")
	relative := slices.ContainsFunc(files, func(f string) bool { return !filepath.IsAbs(f) })
	return slices.Contains(told, old.inner) || slices.Equal(files, old.values("-f", "--")) && (!relative || p.dir == old.dir)
}

// values returns the arguments that follow any of the options.
func (p process) values(options ...string) []string {
	var out []string
	wanted := false
	for _, arg := range p.args {
		if strings.HasPrefix(arg, "-") {
			wanted = slices.Contains(options, arg)
		} else if wanted {
			out = append(out, arg)
		}
	}
	return out
}

func haproxyProcesses() ([]process, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var all []process
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		if p, ok := readProcess(pid); ok {
			all = append(all, p)
		}
	}
	return all, nil
}

// readProcess reports false for a process that is not HAProxy, or has just ended.
func readProcess(pid int) (process, bool) {
	dir := "/proc/" + strconv.Itoa(pid)
	if name, _ := safefile.ReadFile(dir + "/comm"); !strings.HasPrefix(string(name), "haproxy") && !strings.HasPrefix(string(name), "hapee") {
		return process{}, false
	}
	args, _ := safefile.ReadFile(dir + "/cmdline")
	p := process{pid: pid, inner: strconv.Itoa(pid), args: strings.Split(strings.TrimSuffix(string(args), "\x00"), "\x00")}
	p.namespace, _ = os.Readlink(dir + "/ns/pid")
	p.dir, _ = os.Readlink(dir + "/cwd")
	status, _ := safefile.ReadFile(dir + "/status")
	for line := range strings.Lines(string(status)) {
		switch ids := strings.Fields(line); {
		case len(ids) > 1 && ids[0] == "NSpid:":
			p.inner = ids[len(ids)-1]
		case len(ids) > 1 && ids[0] == "Uid:":
			p.uid = ids[1]
		case len(ids) > 1 && ids[0] == "PPid:":
			p.parent, _ = strconv.Atoi(ids[1]) // digits
		}
	}
	return p, len(args) > 0
}

// connections counts the established TCP connections from an address to a service of this host.
func connections(from netip.Addr, to netip.AddrPort) (int, error) {
	all, err := procnet.Connections("/", func(s procnet.Socket) bool { return s.Local == to && s.Remote.Addr() == from })
	return len(all), err
}

// eachTCP visits this host's TCP sockets.
func eachTCP(visit func(procnet.Socket)) error {
	return procnet.Each("/", "tcp", func(s procnet.Socket) bool { visit(s); return true })
}
