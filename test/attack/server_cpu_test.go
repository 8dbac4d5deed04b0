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

const (
	baselineRelease = "6429702a"
	// rolloutCPUTarget is a ratio to baselineRelease, and reconnectCPUTarget one to a bare NATS server.
	rolloutCPUTarget, reconnectCPUTarget = 0.8, 1.5
)

// compareServerCPU compares the server's CPU time with that of baselineRelease during rollouts, and with
// that of a bare NATS server after a crash. Both releases serve today's agents, and take turns.
func compareServerCPU(t *testing.T, hosts int) {
	rounds, err := strconv.Atoi(cmp.Or(os.Getenv("AFLOAT_ROUNDS"), "1"))
	check(t, err)
	t.Setenv("GOGC", "") // the server tunes its own collector
	b := cpuBench{hosts: hosts, used: map[string]time.Duration{}}
	for range rounds {
		t.Run("release", func(t *testing.T) {
			useRelease(t, baselineRelease)
			b.rollouts(quietWorld(t), "_release")
		})
		t.Run("current", func(t *testing.T) {
			w := quietWorld(t)
			agents := b.rollouts(w, "")
			spread := b.reconnect(w)
			b.record("reconnect_bare", w.bareReconnect(agents, spread))
		})
	}
	if !t.Failed() {
		b.ratio("live", "live_release", rolloutCPUTarget)
		b.ratio("packages", "packages_release", rolloutCPUTarget)
		b.ratio("reconnect", "reconnect_bare", reconnectCPUTarget)
	}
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

// cpuBench adds up the CPU time of each workload over all rounds.
type cpuBench struct {
	hosts int
	used  map[string]time.Duration
}

func (b cpuBench) record(name string, used time.Duration) {
	b.used[name] += used
	fmt.Printf("bench %s_cpu %.2f ms/host\n", name, used.Seconds()*1e3/float64(b.hosts))
}

func (b cpuBench) ratio(name, baseline string, target float64) {
	if b.used[name] > 0 && b.used[baseline] > 0 { // -run may select one side
		fmt.Printf("bench %s_ratio %.2f x\nbench %[1]s_ratio_target %.2[3]f x\n", name, b.used[name].Seconds()/b.used[baseline].Seconds(), target)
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

// rollouts starts a fleet, and measures a live patch and an update of ten packages.
func (b cpuBench) rollouts(w *World, suffix string) []agenttest.PackageHost {
	var installed, offered strings.Builder
	for name := range strings.FieldsSeq("bash curl git gzip less nginx rsync sudo tar vim") {
		fmt.Fprintf(&installed, "%s 1\n", name)
		fmt.Fprintf(&offered, "%s 2\n", name)
	}
	archive := filepath.Join(w.Dir, "archive")
	w.check(os.WriteFile(archive, []byte(offered.String()), 0o600))
	hosts := w.packageFleet(b.hosts, installed.String(), archive)
	b.awaitWrites()
	b.measure(w, "live"+suffix, func() { w.patchAll(b.hosts) })
	b.measure(w, "packages"+suffix, func() {
		w.says("r2", "rollout", "start", policyFile(w.t, "name: job\ntarget: {packages: all}\nwaves: [{size: 100%, soak: 0s}]\nunavailable: 500\n"))
		w.slowly(b.hosts, "the updates", func() bool { return w.phase("job") == "complete" })
	})
	if slices.ContainsFunc(hosts, func(h agenttest.PackageHost) bool { return h.Version("nginx") != "2" }) {
		w.t.Fatal("the rollout has left out hosts")
	}
	return hosts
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
