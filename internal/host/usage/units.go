package usage

import (
	"cmp"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	// ownUnit is left out, because it does the work of the change on a changed host.
	ownUnit = "afloat-agent.service"
	// maxGroups and maxProcesses bound the cost of a reading: the cgroups visited, and the processes read in each.
	maxGroups, maxProcesses = 1000, 256
	// maxName is the longest unit name that the server accepts.
	maxName = 256
)

// units reads the running services. If there are too many, it returns the busiest.
func (h host) units(uptime time.Duration) map[string]wire.Counters {
	w := walk{host: h, units: map[string]wire.Counters{}}
	w.visit(h.tree(), "")
	load := func(name string) float64 {
		c := w.units[name]
		return float64(c.CPU) / float64(max(uptime-c.Started, time.Second))
	}
	names := slices.SortedFunc(maps.Keys(w.units), func(a, b string) int { return cmp.Compare(load(b), load(a)) })
	for _, name := range names[min(len(names), wire.MaxUsageUnits):] {
		delete(w.units, name)
	}
	return w.units
}

// tree returns the directory of systemd's root slice in a hierarchy that accounts processor time.
func (h host) tree() string {
	// In a container without a cgroup namespace, systemd's root is below that of the hierarchy.
	var own string
	for line := range strings.Lines(h.text("proc/self/cgroup")) {
		_, group, _ := strings.Cut(line, ":/")
		if before, _, found := strings.Cut(group, "system.slice/"+ownUnit); found {
			own = before
		}
	}
	for _, mount := range []string{"sys/fs/cgroup", "sys/fs/cgroup/unified"} {
		if _, err := fs.Stat(h.root, path.Join(mount, own, "system.slice/cpu.stat")); err == nil {
			return path.Join(mount, own)
		}
	}
	return path.Join("sys/fs/cgroup/cpuacct", own)
}

// walk collects the services of a cgroup tree.
type walk struct {
	host
	units   map[string]wire.Counters
	visited int
}

// visit reads the services below dir. manager is the name of the user's service manager with a slash, or "".
func (w *walk) visit(dir, manager string) {
	entries, _ := fs.ReadDir(w.root, dir) // a cgroup can vanish at any time
	for _, e := range entries {
		name := e.Name()
		if !e.IsDir() || w.visited == maxGroups || name == ownUnit {
			continue
		}
		switch group := path.Join(dir, name); {
		case name == "machine.slice": // containers, whose services are not this host's
		case strings.HasSuffix(name, ".slice"):
			w.visited++
			w.visit(group, manager)
		case strings.HasPrefix(name, "user@") && manager == "":
			w.visited++
			w.visit(group, name+"/")
		case strings.HasSuffix(name, ".service"):
			w.visited++
			w.add(manager+name, group)
		}
	}
}

// add reads one service, unless it has no process or no accounting.
func (w *walk) add(name, group string) {
	pids := strings.Fields(w.text(group + "/cgroup.procs"))
	pids = pids[:min(len(pids), maxProcesses)]
	cpu, accounted := w.processorTime(group)
	started, runs := w.started(pids)
	unprintable := strings.ContainsFunc(name, func(c rune) bool { return c <= ' ' || c > '~' }) // the server would refuse the whole reading
	if accounted && runs && !unprintable && len(name) <= maxName {
		w.units[name] = wire.Counters{Started: started, CPU: cpu, Memory: w.memory(group, pids), Pressure: w.pressure(group+"/", ".pressure")}
	}
}

func (h host) processorTime(group string) (time.Duration, bool) {
	if microseconds, found := value(h.text(group+"/cpu.stat"), "usage_usec"); found {
		return time.Duration(microseconds) * time.Microsecond, true
	}
	nanoseconds := strings.Fields(h.text(group + "/cpuacct.usage"))
	return time.Duration(number(nanoseconds, 0)), len(nanoseconds) > 0
}

// started returns the uptime at which the oldest of some processes started, and whether any still runs.
func (h host) started(pids []string) (oldest time.Duration, found bool) {
	const startTime = 19 // field 22, counted from the one after the command's name
	for _, pid := range pids {
		stat := h.text("proc/" + pid + "/stat")
		fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
		if len(fields) <= startTime {
			continue
		}
		if at := time.Duration(number(fields, startTime)) * tick; !found || at < oldest {
			oldest, found = at, true
		}
	}
	return oldest, found
}

// memory returns a service's anonymous memory. memory.current would include the page cache, which
// grows with any file that is read. Without the memory controller, the processes are added up.
func (h host) memory(group string, pids []string) uint64 {
	if bytes, found := value(h.text(group+"/memory.stat"), "anon"); found {
		return bytes
	}
	var pages uint64
	for _, pid := range pids {
		statm := strings.Fields(h.text("proc/" + pid + "/statm"))
		resident, shared := number(statm, 1), number(statm, 2)
		pages += resident - min(resident, shared)
	}
	return pages * uint64(os.Getpagesize())
}
