package drain_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/host/drain"
	"github.com/afloat-project/afloat/internal/host/drain/draintest"
)

// The test's program also is the agent that gets killed: see TestMain.
const (
	actVariable  = "AFLOAT_DRAIN_ACT" // what it does: "leave", "enter" or both
	homeVariable = "AFLOAT_DRAIN_HOME"
)

func TestMain(m *testing.M) {
	act, home := os.Getenv(actVariable), os.Getenv(homeVariable)
	if act == "" {
		os.Exit(m.Run())
	}
	if err := step(act, home); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// step does what the agent does: it asks where the host is, and takes the next step.
func step(act, home string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	r := drain.New(filepath.Join(home, "etc"), filepath.Join(home, "var"))
	if strings.Contains(act, "leave") {
		if err := until(ctx, r, r.Leave, func(out bool, _ string) bool { return out }); err != nil {
			return fmt.Errorf("leave: %w", err)
		}
	}
	if strings.Contains(act, "enter") {
		if err := until(ctx, r, r.Enter, func(out bool, by string) bool { return !out || by != "" }); err != nil {
			return fmt.Errorf("enter: %w", err)
		}
	}
	return nil
}

func until(ctx context.Context, r *drain.Rotation, act func(context.Context) error, there func(bool, string) bool) error {
	for {
		last := act(ctx)
		out, by, err := r.Where(ctx)
		if err == nil && there(out, by) {
			return nil
		}
		if ctx.Err() != nil {
			return errors.Join(context.Cause(ctx), last, err)
		}
	}
}

// relay stands between the agent and HAProxy, and kills the agent at one command.
type relay struct {
	listener net.Listener
	to       string

	mu     sync.Mutex // guards all below
	seen   int
	at     int  // the command to kill at, 0 for none
	after  bool // once HAProxy has carried it out, and not before it gets it
	victim *os.Process
}

func startRelay(t *testing.T, path, to string) *relay {
	t.Helper()
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{listener: l, to: to}
	var served sync.WaitGroup
	served.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			served.Go(func() { r.pass(conn) })
		}
	})
	t.Cleanup(func() { l.Close(); served.Wait() })
	return r
}

func (r *relay) pass(conn net.Conn) {
	defer conn.Close()
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return
	}
	if r.strike(true) {
		return
	}
	to, err := net.Dial("unix", r.to)
	if err != nil {
		return
	}
	defer to.Close()
	_, _ = io.WriteString(to, line)
	answer, _ := io.ReadAll(to)
	if !r.strike(false) {
		_, _ = conn.Write(answer)
	}
}

// strike kills the agent if this is the moment.
func (r *relay) strike(before bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if before {
		r.seen++
	}
	if r.seen != r.at || before == r.after {
		return false
	}
	_ = r.victim.Signal(unix.SIGKILL)
	return true
}

// run lets an agent act, to its end or until it is killed at a command.
func (r *relay) run(t *testing.T, home, act string, at int, after bool) (killed bool) {
	t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), actVariable+"="+act, homeVariable+"="+home, "GORACE=atexit_sleep_ms=0")
	var said strings.Builder
	cmd.Stderr = &said
	r.mu.Lock()
	err := cmd.Start()
	r.seen, r.at, r.after, r.victim = 0, at, after, cmd.Process
	r.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	err = cmd.Wait()
	if status, ok := cmd.ProcessState.Sys().(interface{ Signaled() bool }); ok && status.Signaled() {
		return true
	}
	if err != nil {
		t.Fatalf("%s: %v: %s", act, err, said.String())
	}
	return false
}

// TestKilledAtAnyStep kills the agent before and after each command that it gives HAProxy
// on its way out and back. Whoever comes next finishes it, or goes straight back: then
// what was in rotation is in it again, and what somebody else took out is as it was.
func TestKilledAtAnyStep(t *testing.T) {
	b := draintest.Start(t, `    cookie SERVER insert indirect
    default-server check inter 20ms fall 1 rise 1
    server plain unix@DIR/s weight 7
    server sticky unix@DIR/s cookie s
    server drained unix@DIR/s
`)
	b.Serve(t, "s", http.HandlerFunc(draintest.Answer))
	home := b.Dir
	relayed := startRelay(t, filepath.Join(home, "relay.sock"), b.Socket())
	for _, dir := range []string{"etc", "var"} {
		if err := os.Mkdir(filepath.Join(home, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	config := `{"haproxy": [{"socket": "` + home + `/relay.sock", "servers": ["web/plain", "web/sticky", "web/drained"]}]}`
	if err := os.WriteFile(filepath.Join(home, "etc", drain.ConfigFile), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	b.Command(t, "set server web/drained state drain; set weight web/plain 3")
	before := b.Standing(t)

	steps, stride := 0, 1
	if testing.Short() {
		stride = 5
	}
	for _, after := range []bool{false, true} {
		for at := 1; ; at += stride {
			killed := relayed.run(t, home, "leave,enter", at, after)
			next := []string{"enter", "leave,enter"}[at%2]
			relayed.run(t, home, next, 0, false)
			if now := b.Standing(t); now != before {
				t.Fatalf("killed at command %d (carried out: %v), then %s:\n%s\nbefore:\n%s", at, after, next, now, before)
			}
			if !killed {
				break
			}
			steps++
		}
	}
	if steps < 20/stride {
		t.Errorf("the agent was killed %d times only", steps)
	}
	t.Logf("killed %d times", steps)
}

// TestKilledByItsHook: a hook ends with the agent that started it, and is run again.
func TestKilledByItsHook(t *testing.T) {
	home := t.TempDir()
	for _, dir := range []string{"etc/drain.d", "var"} {
		if err := os.MkdirAll(filepath.Join(home, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	log := filepath.Join(home, "log")
	hook := "#!/bin/sh\necho $$ >>" + log + "\n[ $(wc -l <" + log + ") = 2 ] && exit\nkill -9 $PPID\nexec sleep 1000\n"
	if err := os.WriteFile(filepath.Join(home, "etc/drain.d/10-deadly"), []byte(hook), 0o700); err != nil {
		t.Fatal(err)
	}
	var agent relay
	if !agent.run(t, home, "leave", 0, false) {
		t.Fatal("the hook did not kill the agent")
	}
	data, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	polltest.Until(t, "the hook has ended with the agent", func() bool {
		stat, err := os.ReadFile(filepath.Join("/proc", strings.TrimSpace(string(data)), "stat"))
		return err != nil || strings.Contains(string(stat), ") Z ")
	})
	if agent.run(t, home, "leave", 0, false) {
		t.Error("killed again")
	}
	if data, err = os.ReadFile(log); err != nil || strings.Count(string(data), "\n") != 2 {
		t.Errorf("the hook ran as %q (%v), want twice", data, err)
	}
}
