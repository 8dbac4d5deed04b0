package browser

import (
	"bufio"
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
)

var (
	patience = flag.Duration("patience", 2*time.Minute, "limit of every wait; long, so that a slow machine passes")
	program  = os.Getenv("AFLOAT_PROGRAM")
	// chromium returns the browser that all tests share. It starts at the first call.
	chromium func() (context.Context, error)
)

func TestMain(m *testing.M) {
	if err := runTests(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func runTests(m *testing.M) error {
	dir, err := os.MkdirTemp("", "afloat-browser-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if program == "" {
		program = filepath.Join(dir, "afloat")
		build := exec.Command("go", "build", "-trimpath", "-ldflags=-s -w", "-o", program, "../../cmd/afloat")
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		if out, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("build afloat: %w: %s", err, out)
		}
	}
	// chromedp adds --no-sandbox only for root.
	allocator, stop := chromedp.NewExecAllocator(context.Background(), append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(browserProgram()), chromedp.IgnoreCertErrors, chromedp.DisableGPU, chromedp.WSURLReadTimeout(5*time.Minute),
		chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-quic", true),
		// Navigations reuse the renderer, with its parsed styles and fonts. No test goes back to an earlier page.
		chromedp.Flag("disable-features", "Translate,BackForwardCache,RenderDocument,SpareRendererForSitePerProcess"),
		chromedp.Flag("disable-software-rasterizer", true), // no page uses WebGL
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))...)
	defer stop()
	root, closeRoot := chromedp.NewContext(allocator)
	defer closeRoot()
	chromium = sync.OnceValues(func() (context.Context, error) { return root, chromedp.Do(root) })
	m.Run()
	return nil
}

// browserProgram prefers the headless shell, which has the same engine and does not draw a browser around each tab.
func browserProgram() string {
	// Debian's script in /usr/bin does not exec it, so killing that would leave the browser running.
	if path, err := exec.LookPath("/usr/lib/chromium/chromium-headless-shell"); err == nil {
		return path
	}
	return "chromium"
}

// server is a running afloat process.
type server struct {
	*api.Client
	cmd     *exec.Cmd
	socket  string
	link    string   // the sign-in link that it printed, if any
	printed []string // its lines of output until it was ready
	stderr  bytes.Buffer
}

// startDemo runs the demo's troubled fleet until the test ends. Its history costs ten seconds of CPU.
func startDemo(t *testing.T) *server { return start(t, "Ctrl-C", "demo", "--troubled") }

// shared is the demo of the tests that change nothing.
var shared struct {
	sync.Mutex
	demo  *server // nil while none runs
	users int
}

// shareDemo makes a test parallel, and returns a troubled fleet that it must not change. The last user stops it.
func shareDemo(t *testing.T) *server {
	t.Helper()
	shared.Lock()
	shared.users++
	shared.Unlock()
	t.Cleanup(func() {
		shared.Lock()
		defer shared.Unlock()
		shared.users--
		if demo := shared.demo; shared.users == 0 && demo != nil {
			shared.demo = nil
			demo.stop(t)
		}
	})
	t.Parallel() // returns once all users are counted
	shared.Lock()
	defer shared.Unlock()
	if shared.demo == nil {
		shared.demo = launch(t, "Ctrl-C", "demo", "--troubled")
	}
	return &server{Client: shared.demo.Client, socket: shared.demo.socket} // each user gets its own sign-in link
}

// start is launch for a process that ends with the test.
func start(t *testing.T, ready string, args ...string) *server {
	t.Helper()
	s := launch(t, ready, args...)
	t.Cleanup(func() {
		if s.cmd.ProcessState == nil {
			s.stop(t)
		}
	})
	return s
}

// launch runs afloat, and waits for a line of its output that contains ready.
func launch(t *testing.T, ready string, args ...string) *server {
	t.Helper()
	s := &server{cmd: exec.Command(program, args...)}
	if args[0] == "demo" {
		s.cmd.Env = append(os.Environ(), "GOGC=400")
	}
	s.cmd.Stderr, s.cmd.SysProcAttr = &s.stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	out, err := s.cmd.StdoutPipe()
	check(t, err)
	check(t, s.cmd.Start())
	for lines := bufio.NewScanner(out); lines.Scan(); {
		line := strings.TrimSpace(lines.Text())
		s.printed = append(s.printed, line)
		for _, prefix := range []string{"export AFLOAT_SOCKET=", "socket: "} {
			if socket, found := strings.CutPrefix(line, prefix); found {
				s.socket, s.Client = socket, api.NewSocketClient(socket)
			}
		}
		if strings.HasPrefix(line, "https://") {
			s.link = line
		}
		if strings.Contains(line, ready) {
			return s
		}
	}
	t.Fatalf("afloat %s ended before it was ready: %v: %s", args[0], s.cmd.Wait(), &s.stderr)
	return nil
}

// stop presses Ctrl-C, and expects a clean exit with no error in the log.
func (s *server) stop(t *testing.T) {
	t.Helper()
	check(t, s.cmd.Process.Signal(syscall.SIGINT))
	if err := s.cmd.Wait(); err != nil || strings.Contains(s.stderr.String(), "level=ERROR") {
		t.Errorf("afloat ended with %v: %s", err, &s.stderr)
	}
}

// afloat runs a command of the CLI, and returns its output. Commands that show problems exit with an error.
func (s *server) afloat(args ...string) string {
	cmd := exec.Command(program, args...)
	cmd.Env = append(os.Environ(), "AFLOAT_SOCKET="+s.socket)
	out, _ := cmd.CombinedOutput()
	return string(out)
}

// rollout returns the newest rollout with a name.
func (s *server) rollout(t *testing.T, name string) string {
	t.Helper()
	for _, args := range [][]string{{"rollout", "list"}, {"rollout", "list", "--retired"}} {
		for line := range strings.Lines(s.afloat(args...)) {
			if words := strings.Fields(line); len(words) > 1 && words[1] == name {
				return words[0]
			}
		}
	}
	t.Fatalf("no rollout is named %s", name)
	return ""
}

// commandInterval is the pause between two runs of a command. A shorter one would keep a core busy.
const commandInterval = 500 * time.Millisecond

// shows waits until the output of a command contains some text.
func (s *server) shows(t *testing.T, text string, args ...string) {
	t.Helper()
	var out string
	if !polltest.Within(*patience, commandInterval, func() bool { out = s.afloat(args...); return strings.Contains(out, text) }) {
		t.Fatalf("afloat %s does not show %q:\n%s", strings.Join(args, " "), text, out)
	}
}

func eventually(done func() bool) bool { return polltest.Within(*patience, 50*time.Millisecond, done) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
