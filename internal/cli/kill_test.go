package cli

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/porttest"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/cli/fleetcmd"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

const killHosts = 4

// TestKilledServerEndsRolloutsRight kills the server with SIGKILL at random
// points of good and bad rollouts, with real agents over real TLS: each
// rollout must end as it would have undisturbed, and no host may load twice
// for one boot and generation.
func TestKilledServerEndsRolloutsRight(t *testing.T) {
	t.Parallel()
	rounds := 15
	if testing.Short() {
		rounds = 3
	}
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	b := newKillBench(t, rand.New(rand.NewPCG(seed, 0)))
	for round := range rounds {
		b.round(t, round, round%3 == 2)
	}
	for _, h := range b.hosts {
		h.checkLoads(t)
	}
	records, err := fleetcmd.AuditTrail(t.Context(), b.client)
	check(t, err)
	if _, err := audit.Verify(records); err != nil {
		t.Error(err)
	}
}

type killBench struct {
	random *rand.Rand
	dir    string
	args   []string
	server *exec.Cmd
	client *api.Client
	key    ed25519.PrivateKey
	hosts  []*killHost
	runs   string // module that every host runs between rounds
}

type killHost struct {
	name   string
	folder agent.Folder
	kernel *agenttest.Kernel
}

// newKillServer starts a server that may be killed.
func newKillServer(t *testing.T, random *rand.Rand, flags ...string) *killBench {
	t.Helper()
	dir := t.TempDir()
	b := &killBench{random: random, dir: dir, client: cmdutil.Dial(filepath.Join(dir, "s"))}
	_, key, err := ed25519.GenerateKey(nil)
	check(t, err)
	b.key = key
	_, pem, err := bundle.EncodeKeys(key)
	check(t, err)
	check(t, os.WriteFile(filepath.Join(dir, "pub"), pem, 0o600))
	b.args = []string{"server", "--state", filepath.Join(dir, "st"), "--socket", filepath.Join(dir, "s"), "--advertise", "127.0.0.1"}
	b.args = append(b.args, "--listen", porttest.Addr(t), "--listen-nats", porttest.Addr(t))
	b.args = append(b.args, flags...)
	b.start(t)
	t.Cleanup(func() { b.kill(t) })
	return b
}

func newKillBench(t *testing.T, random *rand.Rand) *killBench {
	t.Helper()
	b := newKillServer(t, random)
	for i := range killHosts {
		b.hosts = append(b.hosts, b.join(t, fmt.Sprintf("web%d", i+1)))
	}
	polltest.Until(t, "hosts to report", func() bool { return len(b.reported(t)) == killHosts })
	return b
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// start starts the server and waits until it answers.
func (b *killBench) start(t *testing.T) {
	t.Helper()
	program, err := exec.LookPath("afloat")
	check(t, err)
	b.server = exec.Command(program, b.args...)
	b.server.Stderr = t.Output()
	check(t, b.server.Start())
	polltest.Until(t, "the server to answer", func() bool {
		_, err := b.client.Status(t.Context())
		return err == nil
	})
}

func (b *killBench) kill(t *testing.T) {
	t.Helper()
	check(t, b.server.Process.Kill())
	_ = b.server.Wait() // it was killed: its status says nothing
}

// enrol makes a host that has joined, and whose agent does not run yet.
func (b *killBench) enrol(t *testing.T, name string) *killHost {
	t.Helper()
	made, err := b.client.CreateToken(t.Context(), api.CreateTokenRequest{Mode: api.ModeAct})
	check(t, err)
	dir := filepath.Join(b.dir, name)
	h := &killHost{name: name, folder: agent.Folder{State: filepath.Join(dir, "state"), Config: filepath.Join(dir, "etc")}}
	h.kernel, err = agenttest.NewKernel(filepath.Join(dir, "kernel"))
	check(t, err)
	_, err = agent.Join(t.Context(), agent.JoinOptions{Folder: h.folder, Server: made.Server, Token: made.Token,
		PublisherKey: filepath.Join(b.dir, "pub"), Settings: agent.Settings{Name: name, Ceiling: fleet.ModeAct}})
	check(t, err)
	return h
}

func (b *killBench) join(t *testing.T, name string) *killHost {
	t.Helper()
	h := b.enrol(t, name)
	a, err := agent.New(agent.Options{Folder: h.folder, Kernel: h.kernel, Machine: h.kernel, Crash: h.kernel,
		Log:    slog.New(slog.DiscardHandler),
		Limits: converge.Limits{Stall: 10 * time.Second, Proven: 500 * time.Millisecond, Loads: converge.Rate{Count: 100, Within: time.Hour}},
		Timing: agent.Timing{Orders: time.Second, Beat: 500 * time.Millisecond, Look: 50 * time.Millisecond, Ack: time.Second}})
	check(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var run sync.WaitGroup
	run.Go(func() {
		if err := a.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() { cancel(); run.Wait() })
	return h
}

func (b *killBench) reported(t *testing.T) []api.Host {
	t.Helper()
	var out []api.Host
	all, err := b.client.Hosts(t.Context(), "")
	if err != nil {
		return nil
	}
	for _, h := range all {
		if h.Report != nil && h.Report.Mode == api.ModeAct {
			out = append(out, h)
		}
	}
	return out
}

// round rolls one patch out while the server is killed again and again. A bad
// one oopses on its canary, and everybody must be back on what was before.
func (b *killBench) round(t *testing.T, n int, bad bool) {
	t.Helper()
	module := fmt.Sprintf("fix%d", n)
	b.addBundle(t, module)
	soak := "1s"
	if bad {
		soak = "10m" // only the crash ends it
	}
	r, err := b.client.StartRollout(t.Context(), api.StartRolloutRequest{Policy: fmt.Sprintf(
		"name: %[1]s\ntarget: {live: %[1]s}\nwaves:\n  - {name: canary, size: 1, soak: %[2]s}\n  - {name: rest, size: 100%%, soak: 0}\n", module, soak)})
	check(t, err)
	var oops sync.Once
	for range 2 + b.random.IntN(3) {
		pause := time.NewTimer(time.Duration(b.random.IntN(700)) * time.Millisecond)
		<-pause.C
		if bad {
			b.oops(t, module, &oops)
		}
		b.kill(t)
		b.start(t)
	}
	want := "complete"
	if bad {
		want = "reverted"
	}
	var d api.RolloutDetail
	polltest.Until(t, "rollout "+r.ID+" to be "+want, func() bool {
		if bad {
			b.oops(t, module, &oops)
		}
		d, err = b.client.Rollout(t.Context(), r.ID)
		return err == nil && d.Ended
	})
	if string(d.State) != want {
		t.Fatalf("round %d: rollout %s is %s (%s), want %s", n, r.ID, d.State, d.Reason, want)
	}
	exposed := 0
	for _, h := range b.hosts {
		if h.loaded(t, module) > 0 {
			exposed++
		}
	}
	if bad && exposed != 1 {
		t.Errorf("round %d: %d hosts got the bad patch", n, exposed)
	}
	if !bad {
		b.runs = module
	}
	polltest.Until(t, "every host to run "+b.runs, func() bool {
		for _, h := range b.hosts {
			if h.runs(t) != b.runs {
				return false
			}
		}
		return true
	})
}

func (b *killBench) addBundle(t *testing.T, module string) {
	t.Helper()
	m := agenttest.Module{Name: agenttest.ModuleOf(module), Transition: 100 * time.Millisecond}
	file, err := bundle.Seal(b.key, bundle.Manifest{Kind: bundle.KindLive, Name: module, Module: m.Name,
		Kernel: agenttest.DefaultID(), Replace: true}, m.Bytes())
	check(t, err)
	_, err = b.client.AddBundle(t.Context(), file)
	check(t, err)
}

// oops makes the canary's kernel log an oops, once it runs the module.
func (b *killBench) oops(t *testing.T, module string, once *sync.Once) {
	t.Helper()
	for _, h := range b.hosts {
		if h.runs(t) == module {
			once.Do(func() {
				check(t, h.kernel.Oops("BUG: kernel NULL pointer dereference, address: 0000000000000000\n"+
					"RIP: 0010:bad_"+module+"+0x1/0x10 ["+module+"]\n---[ end trace 0000000000000000 ]---"))
			})
		}
	}
}

// runs is the module that the kernel runs now, "" while none or in transition.
func (h *killHost) runs(t *testing.T) string {
	t.Helper()
	patches, err := h.kernel.Patches()
	check(t, err)
	if len(patches) != 1 || !patches[0].Enabled || patches[0].Transition {
		return ""
	}
	return agenttest.PatchOf(patches[0].Name)
}

func (h *killHost) loaded(t *testing.T, module string) (n int) {
	t.Helper()
	loads, err := h.kernel.Loads()
	check(t, err)
	for _, l := range loads {
		if l.Errno == 0 && agenttest.PatchOf(l.Module) == module {
			n++
		}
	}
	return n
}

// checkLoads reads the host's own journal: at most one successful load per
// boot and generation, and as many as the kernel itself counted.
func (h *killHost) checkLoads(t *testing.T) {
	t.Helper()
	f, err := os.Open(filepath.Join(h.folder.State, "journal"))
	check(t, err)
	defer f.Close()
	seen := map[string]int{}
	total := 0
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		_, text, _ := strings.Cut(lines.Text(), " ")
		var e struct {
			Checkpoint json.RawMessage
			Record     converge.Record
		}
		check(t, json.Unmarshal([]byte(text), &e))
		if e.Checkpoint != nil {
			t.Fatalf("%s: the journal was compacted: it no longer tells of every load", h.name)
		}
		if e.Record.Kind != converge.RecordLoaded {
			continue
		}
		total++
		key := fmt.Sprintf("boot %s, order %+v", e.Record.Boot, e.Record.Order)
		if seen[key]++; seen[key] > 1 {
			t.Errorf("%s: %d successful loads for %s", h.name, seen[key], key)
		}
	}
	check(t, lines.Err())
	loads, err := h.kernel.Loads()
	check(t, err)
	for _, l := range loads {
		if l.Errno == 0 {
			total--
		}
	}
	if total != 0 {
		t.Errorf("%s: the journal has %d loads more than the kernel", h.name, total)
	}
}
