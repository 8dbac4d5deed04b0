package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/porttest"
	"github.com/afloat-project/afloat/internal/cli"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){
		"afloat":        func() { os.Exit(cli.Main()) },
		"afloat-agent":  func() { agenttest.Main() },
		"package-agent": agenttest.PackageAgent,
	})
}

// TestRollingUpgrade lets a host join, takes a live patch to it and off it again,
// with an agent and a server of different ages.
func TestRollingUpgrade(t *testing.T) {
	if testing.Short() {
		t.Skip("builds an earlier version")
	}
	tested := releases[:1]
	if full() {
		tested = releases
	}
	for _, release := range tested {
		before, now := built(t, release), today(t)
		t.Run(release+"/agents first", func(t *testing.T) { play(t, before, now, now) })
		t.Run(release+"/server first", func(t *testing.T) { play(t, now, before, now) })
	}
}

// programs are afloat and afloat-agent of one age, in a folder.
type programs struct{ dir string }

func look(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	check(t, err)
	return path
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// built builds the programs of a commit, once for each machine. As here, they are
// a test binary that goes by their names, so that its agent runs on a pretended kernel.
func built(t *testing.T, commit string) programs {
	t.Helper()
	program, err := compattest.TestPrograms(commit)
	if errors.Is(err, compattest.ErrNoCommit) {
		skip(t, err.Error())
	}
	check(t, err)
	p := programs{dir: t.TempDir()}
	for _, name := range []string{"afloat", "afloat-agent", "package-agent"} {
		check(t, os.Symlink(program, filepath.Join(p.dir, name)))
	}
	return p
}

func sh(dir, script string, args ...string) (string, error) {
	cmd := exec.Command("bash", append([]string{"-euo", "pipefail", "-c", script, "bash"}, args...)...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, out)
	}
	return string(out), err
}

// skip skips a test, except in make compat, where that is a failure.
func skip(t *testing.T, why string) {
	t.Helper()
	if full() {
		t.Fatal(why)
	}
	t.Skip(why)
}

// world is one server and one host.
type world struct {
	t      *testing.T
	dir    string
	server programs
	agent  programs
	kill   func() // the agent
}

// play upgrades the agent from one age to another while it has a live patch on.
func play(t *testing.T, server, agent, later programs) {
	w := &world{t: t, dir: t.TempDir(), server: server, agent: agent}
	w.run(server, "afloat", "server", "--state", "st", "--advertise", "127.0.0.1", "--listen", free(t), "--listen-nats", free(t))
	w.until("the server to answer", func() bool { _, err := w.try("hosts"); return err == nil })
	w.join()
	w.reboot()
	w.publish("fix")
	w.afloat("rollout", "start", "policy.yaml")
	w.until("the fix to be on", func() bool { return w.live() == "fix" })
	w.until("the rollout to end", func() bool { out, _ := w.try("rollout", "list"); return strings.Contains(out, "complete") })
	w.kill()
	w.agent = later
	started := time.Now()
	w.start()
	w.until("the agent of later to answer for the fix", func() bool { return w.live() == "fix" && w.host().Seen.After(started) })
	if loads := w.loads(); loads != 1 {
		t.Errorf("the fix was loaded %d times", loads)
	}
	w.afloat("rollout", "revert", "r1", "--reason", "it was a test")
	w.until("the fix to be off", func() bool { return w.live() == "" })
	if trail := w.afloat("audit"); strings.Contains(trail, "host.") && strings.Contains(trail, "refused") {
		t.Errorf("the server refuses what the host says:\n%s", trail)
	}
}

func free(t *testing.T) string {
	t.Helper()
	return porttest.Addr(t)
}

// run starts a program that ends with the test, or when it is killed.
func (w *world) run(p programs, name string, args ...string) (kill func()) {
	w.t.Helper()
	return w.background(w.command(p, name, args...))
}

func (w *world) background(cmd *exec.Cmd) (kill func()) {
	w.t.Helper()
	cmd.Stderr = w.t.Output()
	check(w.t, cmd.Start())
	kill = func() {
		_ = cmd.Process.Kill() // it may be gone
		_ = cmd.Wait()         // it was killed: its status says nothing
	}
	w.t.Cleanup(kill)
	return kill
}

func (w *world) command(p programs, name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(p.dir, name), args...)
	cmd.Dir = w.dir
	cmd.Env = append(os.Environ(), "AFLOAT_SOCKET="+filepath.Join(w.dir, "st", "afloat.sock"), "AFLOAT_TEST_KERNEL="+filepath.Join(w.dir, "kernel"))
	return cmd
}

// try runs the server's own command line.
func (w *world) try(args ...string) (string, error) {
	out, err := w.command(w.server, "afloat", args...).CombinedOutput()
	return string(out), err
}

func (w *world) afloat(args ...string) string {
	w.t.Helper()
	out, err := w.try(args...)
	if err != nil {
		w.t.Fatalf("afloat %v: %v\n%s", args, err, out)
	}
	return out
}

func (w *world) join() {
	w.t.Helper()
	w.afloat("keygen", "-o", "pub")
	var made api.CreatedToken
	check(w.t, json.Unmarshal([]byte(w.afloat("token", "create", "--mode", "act", "-o", "json")), &made))
	out, err := w.command(w.agent, "afloat-agent", "--state", "host", "--config", "etc", "join", "--server", made.Server,
		"--token", made.Token, "--publisher-key", "pub.pub", "--name", "h1", "--label", "zone=a").CombinedOutput()
	if err != nil {
		w.t.Fatalf("join: %v\n%s", err, out)
	}
	w.start()
	w.until("the host to report", func() bool { h := w.host(); return h.Report != nil && h.Report.Mode == api.ModeAct })
}

func (w *world) start() {
	w.t.Helper()
	w.kill = w.run(w.agent, "afloat-agent", "--state", "host", "--config", "etc", "run", "--proven-after", "1s")
}

// reboot makes the host one with a past, of which newer agents say more.
func (w *world) reboot() {
	w.t.Helper()
	w.kill()
	k, err := agenttest.NewKernel(filepath.Join(w.dir, "kernel"))
	check(w.t, err)
	check(w.t, k.Reboot())
	w.start()
	w.until("the host to report its next boot", func() bool { h := w.host(); return h.Report != nil && h.Report.Boot == "boot-2" })
}

// publish adds a live patch to the catalog, and writes a policy for it.
func (w *world) publish(name string) {
	w.t.Helper()
	data, err := os.ReadFile(filepath.Join(w.dir, "pub"))
	check(w.t, err)
	key, err := bundle.ParsePrivateKey(data)
	check(w.t, err)
	file, err := bundle.Seal(key, bundle.Manifest{Kind: bundle.KindLive, Name: name, Module: name,
		Kernel: agenttest.DefaultID(), Replace: true, Created: time.Unix(0, 0).UTC()}, agenttest.Module{Name: name}.Bytes())
	check(w.t, err)
	check(w.t, os.WriteFile(filepath.Join(w.dir, "fix.afloat"), file, 0o644))
	w.afloat("bundle", "add", "fix.afloat")
	policy := fmt.Sprintf("name: %[1]s\ntarget: {live: %[1]s}\nwaves:\n  - {name: all, size: 100%%, soak: 1s}\n", name)
	check(w.t, os.WriteFile(filepath.Join(w.dir, "policy.yaml"), []byte(policy), 0o644))
}

func (w *world) host() api.Host {
	w.t.Helper()
	out, err := w.try("hosts", "-o", "json")
	var all []api.Host
	if err != nil || json.Unmarshal([]byte(out), &all) != nil || len(all) != 1 {
		return api.Host{}
	}
	return all[0]
}

// live is the live patch that the host says it runs.
func (w *world) live() string {
	w.t.Helper()
	h := w.host()
	if h.Report == nil {
		return "unknown"
	}
	for _, l := range h.Report.Live {
		return l.Name
	}
	return ""
}

// loads is how often the host's kernel has taken a live patch.
func (w *world) loads() int {
	w.t.Helper()
	k, err := agenttest.NewKernel(filepath.Join(w.dir, "kernel"))
	check(w.t, err)
	loads, err := k.Loads()
	check(w.t, err)
	return len(loads)
}

func (w *world) until(what string, done func() bool) {
	w.t.Helper()
	if !polltest.Within(polltest.Limit, 100*time.Millisecond, done) {
		trail, _ := w.try("audit")
		why, _ := w.try("explain", "host", w.host().Name)
		w.t.Fatalf("waited for %s in vain; the host is %+v\n%s%s", what, w.host(), why, trail)
	}
}
