package cli

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/porttest"
	"github.com/afloat-project/afloat/internal/cli/clitest"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

func TestMain(m *testing.M) {
	clitest.ServeIfWorker(Main)
	testscript.Main(withWorkers{m}, map[string]func(){
		"afloat": func() { os.Exit(Main()) },
		// The real agent on the pretended kernel in $AFLOAT_TEST_KERNEL.
		"afloat-agent":  func() { agenttest.Main() },
		"package-agent": agenttest.PackageAgent,
		"kernel-agent":  kernelAgent,
	})
}

// TestScripts runs the real command line against real servers.
func TestScripts(t *testing.T) {
	t.Parallel()
	testscript.Run(t, scriptParams(t, cmp.Or(os.Getenv("AFLOAT_SCRIPTS"), "testdata/script"))) // test/actionkind has its own
}

// scriptParams returns the environment and the commands for the scripts in a directory.
func scriptParams(t *testing.T, dir string) testscript.Params {
	t.Helper()
	contrib, err := filepath.Abs("../../contrib")
	if err != nil {
		t.Fatal(err)
	}
	return testscript.Params{
		Files: scriptsIn(t, dir),
		Setup: func(e *testscript.Env) error {
			e.Values[agentsKey{}] = map[string]*exec.Cmd{}
			e.Setenv("PATH", workers.Dir+":"+e.Getenv("PATH"))
			e.Setenv(clitest.EnvSocket, workers.Socket())
			e.Setenv("CONTRIB", contrib)
			e.Setenv("GOGC", os.Getenv("GOGC"))
			e.Setenv("AFLOAT_DEBIAN_SNAPSHOT", "off")
			e.Setenv("HOSTS", cmp.Or(os.Getenv("AFLOAT_ANSIBLE"), "3")) // that Ansible lets join
			e.Setenv("AFLOAT_SOCKET", filepath.Join(e.WorkDir, "st", "afloat.sock"))
			return nil
		},
		Condition: func(cond string) (bool, error) {
			if cond != "root" {
				return false, fmt.Errorf("condition %q is not known", cond)
			}
			return os.Getuid() == 0, nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"answers": answers, "seal": seal, "setenvfrom": setEnvFrom, "ports": ports, "flip": flip, "as": as, "until": until, "moduleseal": moduleSeal, "host": host, "panic": panics, "jsonenv": jsonEnv,
			"json": jsonDocument, "formats": sameFormats, "jetstream": jetStream,
			"writefeed": writeFeed, "webserver": webServer, "scrape": scrape,
		},
	}
}

// answers waits until a server answers on the socket, or no longer does.
func answers(ts *testscript.TestScript, neg bool, _ []string) {
	var err error
	if !polltest.Eventually(func() bool {
		var c net.Conn
		if c, err = net.Dial("unix", ts.Getenv("AFLOAT_SOCKET")); err == nil {
			c.Close()
		}
		return (err == nil) != neg
	}) {
		ts.Fatalf("the server: %v", err)
	}
}

// moduleseal KEY OUT NAME [CVE...] writes a bundle that the pretended kernel can load.
func moduleSeal(ts *testscript.TestScript, _ bool, args []string) {
	key, err := bundle.ParsePrivateKey([]byte(ts.ReadFile(args[0])))
	ts.Check(err)
	m := agenttest.Module{Name: agenttest.ModuleOf(args[2])}
	file, err := bundle.Seal(key, bundle.Manifest{Kind: bundle.KindLive, Name: args[2], Module: m.Name,
		Kernel: agenttest.DefaultID(), CVEs: args[3:], Replace: true, Created: time.Unix(0, 0).UTC()}, m.Bytes())
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(args[1]), file, 0o644))
}

// host NAME lets a host with a pretended kernel join, waits for its first report, and runs its agent until the script ends.
func host(ts *testscript.TestScript, _ bool, args []string) {
	dir := ts.MkAbs(args[0])
	run := func(name string, line ...string) *exec.Cmd {
		cmd := exec.Command(name, line...)
		cmd.Dir = ts.MkAbs(".")
		cmd.Env = append(os.Environ(), "AFLOAT_SOCKET="+ts.Getenv("AFLOAT_SOCKET"), "AFLOAT_TEST_KERNEL="+filepath.Join(dir, "kernel"))
		return cmd
	}
	var out bytes.Buffer
	create := run("afloat", "token", "create", "-o", "json")
	create.Stdout, create.Stderr = &out, io.Discard
	ts.Check(workers.Run(context.Background(), create, create.Args))
	var made api.CreatedToken
	ts.Check(json.Unmarshal(out.Bytes(), &made))
	folders := []string{"--state", filepath.Join(dir, "state"), "--config", filepath.Join(dir, "etc")}
	if out, err := run("afloat-agent", append(folders, "join", "--server", made.Server, "--token", made.Token,
		"--publisher-key", "pub.pub", "--name", args[0])...).CombinedOutput(); err != nil {
		ts.Fatalf("join: %v: %s", err, out)
	}
	all := ts.Value(agentsKey{}).(map[string]*exec.Cmd)
	all[args[0]] = run("afloat-agent", append(folders, "run")...)
	ts.Check(all[args[0]].Start())
	ts.Defer(func() { end(all[args[0]]) })
	until(ts, false, []string{`"boot": "[^"]`, "afloat", "host", "list", "--select", "name=" + args[0], "-o", "json"})
}

// agentsKey is where a script keeps its agents by host.
type agentsKey struct{}

func end(agent *exec.Cmd) {
	_ = agent.Process.Kill() // it may be gone
	_ = agent.Wait()         // it was killed: its status says nothing
}

// panics NAME takes a host down in a panic that leaves its last words, and boots it again.
func panics(ts *testscript.TestScript, _ bool, args []string) {
	all := ts.Value(agentsKey{}).(map[string]*exec.Cmd)
	old := all[args[0]]
	end(old)
	kernel, err := agenttest.NewKernel(filepath.Join(ts.MkAbs(args[0]), "kernel"))
	ts.Check(err)
	ts.Check(kernel.Panic("Kernel panic - not syncing: sysrq triggered crash"))
	all[args[0]] = exec.Command(old.Path, old.Args[1:]...)
	all[args[0]].Dir, all[args[0]].Env = old.Dir, old.Env
	ts.Check(all[args[0]].Start())
}

// until PATTERN COMMAND... repeats a command until its output matches. With !, the command must fail.
func until(ts *testscript.TestScript, neg bool, args []string) {
	want := regexp.MustCompile(args[0])
	var out []byte
	var err error
	if !polltest.Eventually(func() bool {
		cmd := exec.Command(args[1], args[2:]...)
		cmd.Dir, cmd.Env = ts.MkAbs("."), append(os.Environ(), "AFLOAT_SOCKET="+ts.Getenv("AFLOAT_SOCKET"))
		out, err = combinedOutput(cmd)
		return (err != nil) == neg && want.Match(out)
	}) {
		ts.Fatalf("%v: %v, never %q:\n%s", args[1:], err, args[0], out)
	}
}

// seal KEY OUT NAME RELEASE [REBOOT] writes a bundle signed by the key in a PEM file.
func seal(ts *testscript.TestScript, _ bool, args []string) {
	key, err := bundle.ParsePrivateKey([]byte(ts.ReadFile(args[0])))
	ts.Check(err)
	reboot := bundle.Reboot(strings.Join(args[4:], ""))
	file, err := bundle.Seal(ed25519.PrivateKey(key), bundle.Manifest{Kind: bundle.KindLive, Name: args[2], Module: "afloat_x", Reboot: reboot,
		Kernel: kernel.ID{Release: args[3], Version: "#1 SMP test", BuildID: "00" + args[3]}, Created: time.Unix(0, 0).UTC()}, []byte("payload"))
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(args[1]), file, 0o644))
}

// flip FILE OUT changes the last bit of a file.
func flip(ts *testscript.TestScript, _ bool, args []string) {
	data := []byte(ts.ReadFile(args[0]))
	data[len(data)-1] ^= 1
	ts.Check(os.WriteFile(ts.MkAbs(args[1]), data, 0o644))
}

// setenvfrom NAME FILE FIELD sets NAME to a field, counted from 0, of a file's text.
func setEnvFrom(ts *testscript.TestScript, _ bool, args []string) {
	n, err := strconv.Atoi(args[2])
	ts.Check(err)
	ts.Setenv(args[0], strings.Fields(ts.ReadFile(args[1]))[n])
}

// jsonenv NAME FILE FIELD sets NAME to a field of a file's JSON object.
func jsonEnv(ts *testscript.TestScript, _ bool, args []string) {
	var v map[string]any
	ts.Check(json.Unmarshal([]byte(ts.ReadFile(args[1])), &v))
	ts.Setenv(args[0], fmt.Sprint(v[args[2]]))
}

// ports sets HTTPS and NATS to free addresses, so that a restarted server has the same ones.
func ports(ts *testscript.TestScript, _ bool, _ []string) {
	for _, name := range []string{"HTTPS", "NATS"} {
		ts.Setenv(name, porttest.Addr(ts))
	}
}

// as UID COMMAND... runs a command as another user of group 0; the script has made sure that this is root.
func as(ts *testscript.TestScript, neg bool, args []string) {
	program, err := exec.LookPath(args[1])
	ts.Check(err)
	for _, dir := range []string{filepath.Dir(program), filepath.Dir(filepath.Dir(program))} {
		ts.Check(os.Chmod(dir, 0o755)) // or the other user cannot run it
	}
	line := append([]string{"--reuid=" + args[0], "--regid=0", "--clear-groups", program}, args[2:]...)
	err = ts.Exec("setpriv", line...)
	if (err == nil) == neg {
		ts.Fatalf("as %s: %v", args[0], err)
	}
}
