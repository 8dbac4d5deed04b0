package transient

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/host/sdbus"
	"github.com/afloat-project/afloat/internal/host/systemdtest"
)

type runner func(ctx context.Context, argv []string) (subprocess.Output, error)

func newService() sdbus.Service {
	return sdbus.Service{Name: "test-" + rand.Text() + ".service", Description: "test", Environment: []string{"SET=yes"}, StopLimit: time.Second}
}

func inOwnUnit(m sdbus.Manager) runner {
	return func(ctx context.Context, argv []string) (subprocess.Output, error) {
		s := newService()
		s.Command = argv
		return Run(ctx, m, s)
	}
}

func shell(script string) []string { return []string{"sh", "-c", script} }

// runsPrograms checks what a unit of its own and a session have in common.
func runsPrograms(t *testing.T, run runner) {
	t.Helper()
	long := strings.Repeat("x", 100_000) // more than a pipe holds
	for _, c := range []struct {
		argv           []string
		stdout, stderr string
		err            error
	}{
		{shell("cat; echo out; echo problem >&2; exit 7"), "out\n", "problem\n", ExitError(7)},
		{[]string{"printf", "[%s]", "$HOME", "$$", "%n", "", "a\nb", ";", `'"\`}, "[$HOME][$$][%n][][a\nb][;]['\"\\]", "", nil},
		{shell(`echo "$SET"; cd /tmp; SET=no`), "yes\n", "", nil},
		{shell(`echo "$SET"; echo 0 >&3`), "yes\n", "descriptor", ExitError(2)},
		{[]string{"printf", "%s", long}, long, "", nil},
		{shell("kill -TERM $$"), "", "", ExitError(143)},
		{[]string{"/nowhere"}, "", "/nowhere", ExitError(127)},
		{shell("kill -KILL $PPID"), "", "", killed},
	} {
		out, err := run(t.Context(), c.argv)
		if !errors.Is(err, c.err) || out.Stdout != c.stdout || !strings.Contains(out.Stderr, c.stderr) {
			t.Errorf("%.80q: got %.80q and %q (%v), want %.80q and %q (%v)", c.argv, out.Stdout, out.Stderr, err, c.stdout, c.stderr, c.err)
		}
	}
}

func leavesNoProcess(t *testing.T, run runner) {
	t.Helper()
	out, err := run(t.Context(), shell("trap '' TERM; sleep 1000 & printf $!"))
	stat, _ := os.ReadFile("/proc/" + out.Stdout + "/stat") // it should be gone
	if runs := len(stat) > 0 && !strings.Contains(string(stat), ") Z"); runs || err != nil {
		t.Errorf("a process has outlived its program: %s (%v)", stat, err)
	}
}

func TestRun(t *testing.T) {
	socket, _ := systemdtest.Inside(t)
	if socket == "" {
		return
	}
	run := inOwnUnit(sdbus.Manager(socket))
	runsPrograms(t, run)
	leavesNoProcess(t, run)
	for _, verb := range []string{"daemon-reload", "daemon-reexec"} {
		script := "XDG_RUNTIME_DIR=" + os.Getenv("XDG_RUNTIME_DIR") + " systemctl --user " + verb + "; sleep 1; echo done"
		if out, err := run(t.Context(), shell(script)); out.Stdout != "done\n" || err != nil {
			t.Errorf("%s: got %+v, %v", verb, out, err)
		}
	}
	if _, err := run(t.Context(), []string{"yes"}); !errors.Is(err, subprocess.ErrOutputLimit) {
		t.Errorf("endless output: got %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := run(ctx, []string{"sleep", "1000"}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("after the deadline: got %v", err)
	}
	if _, err := run(t.Context(), []string{"echo", "\xff"}); !errors.Is(err, ErrNotStarted) {
		t.Errorf("an argument that D-Bus cannot carry: got %v", err)
	}
	if _, err := Run(t.Context(), sdbus.Manager(socket), sdbus.Service{Name: "no name", Command: []string{"true"}}); !errors.Is(err, ErrNotStarted) {
		t.Errorf("a unit that systemd refuses: got %v", err)
	}
}

func TestSession(t *testing.T) {
	socket, _ := systemdtest.Inside(t)
	if socket == "" {
		return
	}
	s := &Session{Manager: sdbus.Manager(socket), Service: newService()}
	runsPrograms(t, s.Run)
	if _, err := s.Run(t.Context(), []string{"true"}); !errors.Is(err, ErrNotStarted) {
		t.Errorf("after its shell was killed: got %v", err)
	}

	s = &Session{Manager: sdbus.Manager(socket), Service: newService()}
	leavesNoProcess(t, s.Run)

	s = &Session{Manager: sdbus.Manager(socket), Service: newService()}
	s.Service.StopLimit = time.Hour
	_, err := s.Run(t.Context(), []string{"true"})
	if err := errors.Join(err, exec.CommandContext(t.Context(), "systemctl", "--user", "stop", s.Service.Name).Run()); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Run(t.Context(), []string{"true"}); !errors.Is(err, ErrNotStarted) {
		t.Errorf("after someone has stopped the idle unit: got %v", err)
	}

	s = &Session{Manager: sdbus.Manager(socket), Service: newService()}
	for range 2 {
		if out, err := s.Run(t.Context(), []string{"cat", "/proc/self/cgroup"}); !strings.Contains(out.Stdout, s.Service.Name) || err != nil {
			t.Errorf("got %+v (%v), want the session's unit", out, err)
		}
	}
	s.Close()
	if !polltest.Eventually(func() bool { ended, _ := s.Manager.Ended(t.Context(), s.Service.Name); return ended }) {
		t.Error("the unit outlasts its session")
	}
}

func TestLateUnitWritesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		change func(args []string)
		runs   bool
	}{
		"in time":                 {func([]string) {}, true},
		"another program's pipes": {func(args []string) { args[4] = "earlier" }, false},
		"a file in place of one":  {func(args []string) { args[0] = args[3] }, false},
	} {
		streams, err := openStreams()
		if err != nil {
			t.Fatal(err)
		}
		args, mark := streams.arguments(), filepath.Join(t.TempDir(), "ran")
		c.change(args)
		err = exec.CommandContext(t.Context(), "sh", append([]string{"-c", attachDirectly, "afloat"}, append(args, "touch", mark)...)...).Run()
		streams.close()
		if _, missing := os.Stat(mark); c.runs != (missing == nil) || c.runs != (err == nil) {
			t.Errorf("%s: %v, %v", name, missing, err)
		}
	}
}
