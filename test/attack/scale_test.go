package attack

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// TestScale measures one server under as many real agents as AFLOAT_SCALE says: `make bench-scale`
// runs it. They share the server's machine and one address, so its processor time says more than the clock.
func TestScale(t *testing.T) {
	n, err := strconv.Atoi(os.Getenv("AFLOAT_SCALE"))
	if err != nil {
		t.Skip("make bench-scale runs it")
	}
	switch part := os.Getenv("AFLOAT_SCALE_PART"); part {
	case "":
	case "storm":
		w := newWorld(t)
		w.scale("", n, w)
		return
	case "cpu":
		compareServerCPU(t, n)
		return
	case "watched":
		compareWatchedCPU(t, n)
		return
	case "leader":
		scaleLeader(t, n/3)
		return
	default:
		t.Fatalf("unknown PART %q: use storm, cpu, watched or leader, or leave it out to run everything", part)
	}
	t.Run("alone", func(t *testing.T) {
		w := newWorld(t)
		agents, end := w.scale("", n, w)
		end()
		w.beatFast(agents, n)
	})
	t.Run("leader", func(t *testing.T) { scaleLeader(t, n/3) })
}

// scaleLeader measures what deciding costs, while another process has the connections.
func scaleLeader(t *testing.T, n int) {
	c := newCluster(t)
	gateway := c.add("--gateway-for", "host")
	leads, _ := c.leader()
	leads.says("gateway for", "status")
	leads.scale("leader_", n, gateway)
}

// The targets of a standalone server, and the peer's figure beside them.
const (
	stormCPUTarget    = 2.5 // ms per host
	stormRatioTarget  = 1.5
	agentsPerGBTarget = 16_000
	agentsPerGBPeer   = 10_000 // KernelCare ePortal, whose hosts only poll
)

// scale prints what n hosts cost the server. They are connected to front. It returns a third of
// them, and the function that stops those.
func (w *World) scale(prefix string, n int, front *World) (third []*Agent, end func()) {
	empty := w.Memory()
	measure := func(name string, do func()) (elapsed, used time.Duration) {
		begun, before, process := time.Now(), w.processor(), w.process
		if do(); w.process != process {
			before = 0
		}
		elapsed, used = time.Since(begun), w.processor()-before
		fmt.Printf("bench %s_s %.2f s\nbench %[1]s_cpu %.3[3]f ms/host\n", prefix+name, elapsed.Seconds(), used.Seconds()*1e3/float64(n))
		return elapsed, used
	}
	perGB := func(name string) {
		fmt.Printf("bench %s %d count\n", prefix+name, int64(n)<<30/max(1, w.Memory()-empty))
	}
	var agents []*Agent
	measure("join", func() { agents = w.members(n) })
	w.crowd(agents[n/3:], 0)
	end = w.crowd(agents[:n/3], 0)
	measure("cold_start", func() { w.back(n, nil) })
	measure("fleet_live", func() { w.patchAll(n) })
	if perGB("agents_per_gb"); front == w {
		fmt.Printf("bench agents_per_gb_peer %d count\nbench agents_per_gb_target %d count\n", agentsPerGBPeer, agentsPerGBTarget)
	}
	measure("rest", func() { time.Sleep(time.Minute) })
	if perGB("agents_per_gb_at_rest"); os.Getenv("AFLOAT_SCALE_PART") == "leader" {
		return agents[:n/3], end
	}
	measure("hosts_list", func() { w.check(w.Get(api.PathHosts, nil, nil)) })
	before := w.told()
	elapsed, limit := measure("storm", func() { front.Kill(); front.Start(); w.back(n, before) })
	if front == w { // the limit is the server's processor time, from its start to the last host's report
		fmt.Printf("bench storm_cpu_target %.3f ms/host\nbench storm_limit_s %.2f s\n", stormCPUTarget, limit.Seconds())
		fmt.Printf("bench storm_ratio %.2f x\nbench storm_ratio_target %.2f x\n", elapsed.Seconds()/limit.Seconds(), stormRatioTarget)
		perGB("agents_per_gb_after_storm")
	}
	return agents[:n/3], end
}

// beatFast has some of n agents send a million heartbeats a minute, and counts those that arrive.
func (w *World) beatFast(agents []*Agent, n int) {
	w.crowd(agents, max(250*time.Millisecond, time.Duration(len(agents))*time.Minute/1e6)) // a host may send five a second
	w.back(n, nil)
	time.Sleep(10 * time.Second) // their first reports are no heartbeats
	beats, used := w.beats(), w.processor()
	time.Sleep(time.Minute)
	beats, used = w.beats()-beats, w.processor()-used
	fmt.Printf("bench beats_a_minute %d count\nbench beats_1m_cores %.2f cores\n", beats, used.Minutes()*1e6/float64(beats))
}

func (w *World) beats() uint64 {
	var s api.Status
	w.check(w.Get(api.PathStatus, nil, &s))
	return s.Beats
}

// patchAll brings a live patch to all n hosts, 500 at a time.
func (w *World) patchAll(n int) {
	w.Bundle("fix", agenttest.Module{})
	w.Policy("fix", "waves: [{size: 100%, soak: 0s}]\nunavailable: 500")
	w.slowly(n, "all hosts to have it", func() bool { return w.phase("fix") == "complete" })
}

// slowly waits, and asks so seldom that the server does not notice.
func (w *World) slowly(hosts int, what string, done func() bool) {
	w.t.Helper()
	if !polltest.Within(3*time.Minute+time.Duration(hosts)*100*time.Millisecond, time.Second, done) {
		w.t.Fatalf("waited for %s in vain:\n%s", what, w.Afloat("status"))
	}
}

// back waits until n hosts are connected, and have said more than before.
func (w *World) back(n int, before map[fleet.HostID]uint64) {
	w.t.Helper()
	w.slowly(n, "all hosts to report", func() bool {
		var s api.Status
		if w.Get(api.PathStatus, nil, &s) != nil || s.Connected < n {
			return false
		}
		told := w.told()
		maps.DeleteFunc(told, func(id fleet.HostID, seq uint64) bool { return seq <= before[id] })
		return len(told) == n
	})
}

// processor is what the server has taken of it since its start.
func (w *World) processor() time.Duration {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", w.process.Process.Pid))
	w.check(err)
	fields := strings.Fields(string(data[strings.LastIndexByte(string(data), ')'):]))
	user, err := strconv.Atoi(fields[12])
	w.check(err)
	system, err := strconv.Atoi(fields[13])
	w.check(err)
	return time.Duration(user+system) * 10 * time.Millisecond
}

// fleet lets n agents join, and runs them.
func (w *World) fleet(n int) []*Agent {
	agents := w.members(n)
	w.crowd(agents, 0)
	w.back(n, nil)
	return agents
}

// members lets n agents join.
func (w *World) members(n int) []*Agent {
	w.t.Helper()
	const uses = 10_000
	var made []api.CreatedToken
	for range n/uses + 1 {
		made = append(made, w.Token(api.CreateTokenRequest{Mode: api.ModeAct, Uses: uses}))
	}
	disks, err := os.MkdirTemp("/dev/shm", "afloat-storm-") // the hosts' disks are not the server's
	w.check(err)
	w.t.Cleanup(func() { w.check(os.RemoveAll(disks)) })
	agents := make([]*Agent, n)
	var joins sync.WaitGroup
	next := make(chan int)
	for range 16 {
		joins.Go(func() {
			for i := range next {
				agents[i] = w.member(made[i/uses], filepath.Join(disks, strconv.Itoa(i)))
			}
		})
	}
	for i := range n {
		next <- i
	}
	close(next)
	joins.Wait()
	return agents
}

func (w *World) member(made api.CreatedToken, dir string) *Agent {
	a, err := agentIn(dir)
	if err == nil {
		_, err = agent.Join(w.t.Context(), agent.JoinOptions{Folder: a.Folder, Server: made.Server, Token: made.Token,
			PublisherKey: w.publisher(), Settings: agent.Settings{Name: filepath.Base(dir), Ceiling: fleet.ModeAct}})
	}
	if err != nil {
		w.t.Error(err)
	}
	return a
}

// told is the number of each host's last report.
func (w *World) told() map[fleet.HostID]uint64 {
	var hosts []api.Host
	_ = w.Get(api.PathHosts, url.Values{}, &hosts)
	out := map[fleet.HostID]uint64{}
	for _, h := range hosts {
		if h.Report != nil {
			out[fleet.HostID(h.ID)] = h.Report.Seq
		}
	}
	return out
}

// sayings counts what agents warn of.
type sayings struct {
	mu    sync.Mutex
	count map[string]int
}

func (s *sayings) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }
func (s *sayings) WithAttrs([]slog.Attr) slog.Handler           { return s }
func (s *sayings) WithGroup(string) slog.Handler                { return s }

func (s *sayings) Handle(_ context.Context, r slog.Record) error {
	text := r.Message
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "err" {
			text += ": " + a.Value.String()
		}
		return true
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count[text]++
	return nil
}

// news is what was said more than once since the last call.
func (s *sayings) news() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer clear(s.count)
	var b strings.Builder
	for _, text := range slices.Sorted(maps.Keys(s.count)) {
		if s.count[text] > 1 {
			fmt.Fprintf(&b, "%7d %s\n", s.count[text], text)
		}
	}
	return b.String()
}
