package attack

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

// baselineRelease is the server that today's is compared with. Both serve today's agents, and take turns.
const baselineRelease = "2452c9b0"

// compareServerCPU compares the server's CPU time with that of baselineRelease during rollouts that nobody
// watches, and with that of a bare NATS server after a crash.
func compareServerCPU(t *testing.T, hosts int) {
	b := byTurns(t, hosts, func(b cpuBench, w *World, suffix string) {
		agents := b.startFleet(w)
		b.measure(w, "live"+suffix, func() { w.patchAll(hosts) })
		b.measure(w, "packages"+suffix, func() {
			w.says("r2", "rollout", "start", policyFile(w.t, updateAll))
			w.slowly(hosts, "the updates", func() bool { return w.phase("job") == "complete" })
		})
		checkUpdated(w.t, agents)
		if suffix == "" {
			b.record("reconnect_bare", w.bareReconnect(agents, b.reconnect(w)))
		}
	})
	b.ratio("live", "live_release")
	b.ratio("packages", "packages_release")
	b.ratio("reconnect", "reconnect_bare")
}

// compareWatchedCPU is the same for a package rollout that "afloat rollout watch" follows.
func compareWatchedCPU(t *testing.T, hosts int) {
	b := byTurns(t, hosts, func(b cpuBench, w *World, suffix string) {
		agents := b.startFleet(w)
		b.measure(w, "watched"+suffix, func() {
			w.says("r1", "rollout", "start", policyFile(w.t, updateAll))
			w.says("complete", "rollout", "watch", "r1")
		})
		checkUpdated(w.t, agents)
	})
	b.ratio("watched", "watched_release")
}

const updateAll = "name: job\ntarget: {packages: all}\nwaves: [{size: 100%, soak: 0s}]\nunavailable: 50%\n"

// byTurns runs a workload AFLOAT_ROUNDS times on each server. suffix is for the names of its figures.
func byTurns(t *testing.T, hosts int, workload func(b cpuBench, w *World, suffix string)) cpuBench {
	rounds, err := strconv.Atoi(cmp.Or(os.Getenv("AFLOAT_ROUNDS"), "1"))
	check(t, err)
	t.Setenv("GOGC", "") // the server tunes its own collector
	b := cpuBench{hosts: hosts, used: map[string][]time.Duration{}}
	for range rounds {
		t.Run("release", func(t *testing.T) {
			useRelease(t, baselineRelease)
			workload(b, quietWorld(t), "_release")
		})
		t.Run("current", func(t *testing.T) { workload(b, quietWorld(t), "") })
	}
	if t.Failed() {
		t.FailNow()
	}
	return b
}

// useRelease makes a release's program the afloat of this test.
func useRelease(t *testing.T, release string) {
	program, err := compattest.TestPrograms(release)
	check(t, err)
	dir := t.TempDir()
	check(t, os.Symlink(program, filepath.Join(dir, "afloat")))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

// quietWorld returns a server whose log is read and discarded.
func quietWorld(t *testing.T) *World {
	w := newWorld(t)
	w.Kill()
	w.Stderr = io.Discard
	w.Start()
	return w
}

// cpuBench has the CPU time of each workload in each round.
type cpuBench struct {
	hosts int
	used  map[string][]time.Duration
}

func (b cpuBench) record(name string, used time.Duration) {
	b.used[name] = append(b.used[name], used)
	fmt.Printf("bench %s_cpu %.2f ms/host\n", name, used.Seconds()*1e3/float64(b.hosts))
}

// ratio prints the ratio of two medians.
func (b cpuBench) ratio(name, baseline string) {
	median := func(name string) float64 {
		d := slices.Sorted(slices.Values(b.used[name]))
		return (d[len(d)/2] + d[(len(d)-1)/2]).Seconds() / 2
	}
	if len(b.used[name]) > 0 && len(b.used[baseline]) > 0 { // -run may select one side
		fmt.Printf("bench %s_ratio %.2f x\n", name, median(name)/median(baseline))
	}
}

// awaitWrites waits for the server's background writes, so that postponed work counts too.
// It stores at most 100 reports a second.
func (b cpuBench) awaitWrites() {
	time.Sleep(max(10*time.Second, time.Duration(b.hosts)*10*time.Millisecond))
}

func (b cpuBench) measure(w *World, name string, work func()) {
	w.t.Logf("measuring %s in process %d", name, w.process.Process.Pid)
	before := w.processor()
	work()
	b.awaitWrites()
	b.record(name, w.processor()-before)
}

// startFleet starts hosts that each have updates of ten packages.
func (b cpuBench) startFleet(w *World) []agenttest.PackageHost {
	var installed, offered strings.Builder
	for name := range strings.FieldsSeq("bash curl git gzip less nginx rsync sudo tar vim") {
		fmt.Fprintf(&installed, "%s 1\n", name)
		fmt.Fprintf(&offered, "%s 2\n", name)
	}
	archive := filepath.Join(w.Dir, "archive")
	w.check(os.WriteFile(archive, []byte(offered.String()), 0o600))
	hosts := w.packageFleet(b.hosts, installed.String(), archive)
	b.awaitWrites()
	return hosts
}

func checkUpdated(t *testing.T, hosts []agenttest.PackageHost) {
	if slices.ContainsFunc(hosts, func(h agenttest.PackageHost) bool { return h.Version("nginx") != "2" }) {
		t.Fatal("the rollout has left out hosts")
	}
}

// reconnect kills the server, and measures the next one from its start until all hosts have reported.
// It returns the time over which they connected. Queries cost CPU time too, so it first watches the sockets.
func (b cpuBench) reconnect(w *World) (spread time.Duration) {
	waiting := w.told()
	w.Kill()
	w.launch()
	w.t.Logf("measuring reconnect in process %d", w.process.Process.Pid)
	start := time.Now()
	w.slowly(b.hosts, "all hosts to connect", func() bool {
		open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", w.process.Process.Pid))
		w.check(err)
		return len(open) > b.hosts
	})
	spread = time.Since(start)
	var used time.Duration
	w.slowly(b.hosts, "all hosts to report", func() bool {
		time.Sleep(reportsAfterConnect)
		used = w.processor()
		told := w.told()
		maps.DeleteFunc(waiting, func(id fleet.HostID, seq uint64) bool { return told[id] > seq })
		return len(waiting) == 0
	})
	b.record("reconnect", used)
	return spread
}

// reportsAfterConnect is the time that the last hosts get to connect and report.
const reportsAfterConnect = 3 * time.Second
