package full

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/polltest"
)

// hasHistory waits for the server's history of a host. Each entry is its outcome, and "NAME FROM>TO" for each item.
func (f *fleet) hasHistory(socket, host string, want ...string) (dates []time.Time) {
	f.Helper()
	var got []string
	polltest.Within(3*time.Minute, time.Second, func() bool {
		got, dates = nil, nil
		for e, err := range api.NewSocketClient(socket).History(f.Context(), api.HistoryQuery{Host: host}) {
			f.must(err)
			line := string(e.Outcome)
			for _, x := range e.Items {
				line += fmt.Sprintf(" %s %s>%s", x.Name, x.From, x.To)
			}
			got, dates = append(got, line), append(dates, e.Time)
		}
		return len(got) >= len(want)
	})
	if !slices.Equal(got, want) {
		f.Errorf("the server's history of %s is\n%s\nwant\n%s", host, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	return dates
}

// agingMachine adds the simulated time to a machine's uptime, by which the server dates the host's changes.
type agingMachine struct {
	executor.Machine
	elapsed *atomic.Int64
}

func (m agingMachine) Uptime() (time.Duration, error) {
	uptime, err := m.Machine.Uptime()
	return uptime + time.Duration(m.elapsed.Load()), err
}

// orphan is a real agent in this process, with a fake package manager and a simulated calendar.
type orphan struct {
	name, dir string
	ticks     chan time.Time
}

func (o orphan) read(name string) string {
	data, _ := os.ReadFile(filepath.Join(o.dir, name)) // the callers wait for a content
	return string(data)
}

func (f *fleet) startOrphan(name, server, mode, settings, archive string, elapsed *atomic.Int64) orphan {
	h := orphan{name, f.writeFiles(map[string]string{"etc/agent.yaml": settings, "var/lib/dpkg/status": "curl 1\nnginx 1\nsudo 1\n", "var/lib/apt/lock": ""}), make(chan time.Time)}
	o, err := agenttest.PackageAgentHost(h.dir)
	f.must(errors.Join(err, os.Symlink(archive, filepath.Join(h.dir, "var/lib/apt/lists"))))
	o.Machine = agingMachine{o.Machine, elapsed}
	o.Folder = agent.Folder{State: filepath.Join(h.dir, "state"), Config: filepath.Join(h.dir, "etc")}
	o.Log = slog.New(slog.NewTextHandler(f.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	o.Ticks, o.VerifyWithin, o.Timing = h.ticks, time.Second, agent.Timing{Look: time.Second, Orders: 2 * time.Second}
	o.Packages = o.NewUpdater(update.Config{State: o.State, Enabled: true, Log: o.Log})
	_, err = agent.Join(f.Context(), agent.JoinOptions{Folder: o.Folder, Server: server, Token: f.joinToken(mode), Settings: agent.Settings{Name: name}})
	f.must(err)
	a, err := agent.New(o)
	f.must(err)
	var running sync.WaitGroup
	running.Go(func() {
		if err := a.Run(f.Context()); err != nil {
			f.Error(err)
		}
	})
	f.Cleanup(running.Wait)
	return h
}

func (f *fleet) joinToken(mode string) string {
	var created struct{ Token string }
	f.must(json.Unmarshal([]byte(f.local("", "../../bin/afloat", "token", "create", "--mode", mode, "-o=json")), &created))
	return created.Token
}

// runServer runs the real server until it is killed.
func (f *fleet) runServer(args ...string) (kill func()) {
	ctx, cancel := context.WithCancel(f.Context())
	cmd := exec.CommandContext(ctx, "../../bin/afloat", append([]string{"server", "--advertise=127.0.0.1"}, args...)...)
	cmd.Env, cmd.SysProcAttr = f.env, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	f.must(cmd.Start())
	kill = sync.OnceFunc(func() { cancel(); _ = cmd.Wait() }) // it reports the signal
	f.Cleanup(kill)
	f.await("the server answers", func() bool { _, err := f.try("host", "list"); return err == nil })
	return kill
}

func (f *fleet) runsOf(h orphan) []alone.Run {
	state, err := alone.Load(filepath.Join(h.dir, "state"))
	f.must(err)
	return state.Runs
}

// shortestGap returns the least time between any two of some times.
func shortestGap(times []time.Time) time.Duration {
	slices.SortFunc(times, time.Time.Compare)
	gap := time.Duration(math.MaxInt64)
	for i := 1; i < len(times); i++ {
		gap = min(gap, times[i].Sub(times[i-1]))
	}
	return gap
}

// TestAloneFallback kills the server for 30 simulated days. The controls are a host without the
// setting, one in observe mode, and one that has lost the server's blocks.
func TestAloneFallback(t *testing.T) {
	onlyInASuite(t)
	const day, step, hosts = 24 * time.Hour, 5 * time.Minute, 8
	const fallback = "standalone: {fallback-after: 7d, fallback-window: 01:00-05:00}\n"
	dir := t.TempDir()
	socket, archive := filepath.Join(dir, "state/afloat.sock"), filepath.Join(dir, "archive")
	f := &fleet{T: t, env: append(os.Environ(), "AFLOAT_SOCKET="+socket)}
	publish := func(curl, nginx string) {
		f.must(os.WriteFile(archive, fmt.Appendf(nil, "curl %s security\nnginx %s security\nsudo 2 security\n", curl, nginx), 0o644))
	}
	publish("1", "1")
	address := f.freeAddress()
	args := []string{"--state", filepath.Join(dir, "state"), "--listen", address, "--listen-nats", f.freeAddress()}
	kill := f.runServer(args...)
	var simulated atomic.Int64
	start := func(name, mode, settings string) orphan {
		return f.startOrphan(name, "https://"+address, mode, settings, archive, &simulated)
	}
	var patched []orphan
	for i := range hosts {
		patched = append(patched, start(fmt.Sprint("web", i), "act", fallback))
	}
	plain, observer, forgetful := start("plain", "act", ""), start("observer", "observe", fallback), start("forgetful", "act", fallback)

	policy := f.policyFile("name: sudo\ntarget: {packages: [sudo]}\nselect: name=plain\nunavailable: 1\nwaves: [{size: 100%, soak: 0s}]\n")
	f.await("the rollout starts", func() bool { _, err := f.try("rollout", "start", policy); return err == nil })
	f.await("it is installed", func() bool { return strings.Contains(plain.read("var/lib/dpkg/status"), "sudo 2") })
	f.afloat("rollout", "revert", "r1", "--reason", "it locks users out")
	f.await("it is reverted", func() bool { return strings.Contains(plain.read("var/lib/dpkg/status"), "sudo 1") })
	for _, h := range append(patched, forgetful) {
		f.await(h.name+" knows the block", func() bool { return strings.Contains(h.read("state/fallback.json"), "sudo=2") })
	}
	for i, h := range patched { // the three controls come first by name
		f.await(h.name+" knows its turn", func() bool { return strings.Contains(h.read("state/fallback.json"), fmt.Sprintf(`"turn":%d}`, 4+i)) })
	}
	kill()
	f.must(os.Remove(filepath.Join(forgetful.dir, "state/fallback.json")))

	died, all := time.Now(), append(patched, plain, observer, forgetful)
	releases := map[time.Duration][2]string{day: {"2", "1"}, 12 * day: {"2", "2bad"}, 18 * day: {"2", "3"}, 26 * day: {"3", "3"}}
	for elapsed := time.Duration(0); elapsed <= 30*day; elapsed += step {
		simulated.Store(int64(elapsed))
		for _, h := range slices.Concat(all, all) { // a host takes the second tick once its run has ended
			h.ticks <- died.Add(elapsed)
		}
		if versions, published := releases[elapsed]; published {
			publish(versions[0], versions[1])
		}
	}

	has := func(h orphan, want string) {
		if got := strings.Join(strings.Fields(h.read("var/lib/dpkg/status")), " "); got != want {
			t.Errorf("%s has %s, want %s", h.name, got, want)
		}
	}
	has(plain, "curl 1 nginx 1 sudo 1")
	has(observer, "curl 1 nginx 1 sudo 1")
	has(forgetful, "curl 3 nginx 3 sudo 2")
	var starts []time.Time
	for _, h := range patched {
		has(h, "curl 3 nginx 3 sudo 1")
		for _, run := range f.runsOf(h) {
			if hour := run.Started.Local().Hour(); hour < 1 || hour >= 5 || run.Started.Sub(died) < 7*day-step {
				t.Errorf("%s updated itself at %s", h.name, run.Started)
			}
			starts = append(starts, run.Started)
		}
	}
	gap := shortestGap(starts)
	fmt.Printf("alone: in 30 days without the server, %d hosts ran %d updates, at least %s apart\n", hosts, len(starts), gap)
	if gap < 15*time.Minute { // time for an update and its watch
		t.Error("two hosts updated at once")
	}

	f.runServer(args...)
	for _, h := range patched {
		const undone = "failed nginx 1>2bad nginx 2bad>1" // it is suspected on the first day, and at fault on the second
		dates := f.hasHistory(socket, h.name, "applied curl 1>2", undone, undone, "applied nginx 1>3", "applied curl 2>3")
		runs := f.runsOf(h)
		for i := range min(len(runs), len(dates)) {
			// For the server, the 30 days have ended now. The real time that the test took is the only uncertainty.
			if want := runs[i].Ended.Add(-30 * day); dates[i].Sub(want).Abs() > time.Since(died)+time.Minute {
				t.Errorf("the server dates run %d of %s at %s, want %s", i+1, h.name, dates[i], want)
			}
		}
	}
	f.hasHistory(socket, observer.name)
}
