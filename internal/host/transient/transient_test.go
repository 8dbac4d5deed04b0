package transient

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/host/systemdtest"
)

// TestCommand uses a bus that carries no file descriptors, as under Red Hat's SELinux policy.
func TestCommand(t *testing.T) {
	m := systemdtest.Start(t, 0)
	if m.Command("systemd-run", "--wait", "--pipe", "true").Run() == nil {
		t.Fatal("the bus carries file descriptors, so this test proves nothing")
	}
	for i, tc := range []struct {
		name           string
		argv           []string
		stdout, stderr string
		code           int
	}{
		{"streams and exit code", []string{"sh", "-c", "cat; echo problem >&2; exit 7"}, "input", "problem\n", 7},
		{"arguments stay text", []string{"printf", "[%s]", "$HOME", "${HOME}", "$$", "%n", "", "a b", ";", `'"\`}, `[$HOME][${HOME}][$$][%n][][a b][;]['"\]`, "", 0},
		{"a name that env would take for a variable", []string{m.Write("a=b", "#!/bin/sh\nexit 3\n")}, "", "", 3},
		{"options", []string{"sh", "-c", `echo "$SET${AFLOAT_CALLER-}"`}, "yes\n", "", 0},
		{"a terminated program", []string{"sh", "-c", "kill -TERM $$"}, "", "", 143},
		{"a stopped unit", []string{"sh", "-c", "kill -TERM 0"}, "", "", 143},
		{"a missing program", []string{"/nowhere"}, "", "/nowhere", 127},
	} {
		var stdout, stderr strings.Builder
		cmd := m.Command(Command(fmt.Sprintf("case-%d.service", i), []string{"--setenv=SET=yes"}, tc.argv[0], tc.argv[1:]...)...)
		cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader("input"), &stdout, &stderr
		err := cmd.Run()
		if cmd.ProcessState.ExitCode() != tc.code || stdout.String() != tc.stdout || !strings.Contains(stderr.String(), tc.stderr) {
			t.Errorf("%s: got %q and %q (%v), want %q and %q (exit code %d)", tc.name, &stdout, &stderr, err, tc.stdout, tc.stderr, tc.code)
		}
	}
}

func TestCommandStreamsUntilItsUnitStops(t *testing.T) {
	m := systemdtest.Start(t, 0)
	name := newService().Name // the managers of all tests share one tree of cgroups
	cmd := m.Command(Command(name, nil, "sh", "-c", "echo started; sleep 1000")...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "started\n" {
		t.Fatalf("got %q, %v", line, err)
	}
	if text, err := m.Command("systemctl", "--user", "kill", "--signal=KILL", name).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	if _, err := io.ReadAll(out); err != nil || cmd.Wait() == nil {
		t.Errorf("a killed program counts as successful (%v)", err)
	}
}

// BenchmarkCommand compares Command with passing descriptors. The two alternate, so that load affects both.
func BenchmarkCommand(b *testing.B) {
	m := systemdtest.Start(b, 16)
	var took [2]time.Duration
	for n := 0; b.Loop(); n++ {
		for i, argv := range [][]string{
			Command(fmt.Sprintf("proc-%d.service", n), nil, "true"),
			{"systemd-run", "--quiet", "--collect", "--wait", "--pipe", "--service-type=exec", fmt.Sprintf("--unit=pipe-%d.service", n), "true"},
		} {
			start := time.Now()
			if out, err := m.Command(argv...).CombinedOutput(); err != nil {
				b.Fatalf("%v: %s", err, out)
			}
			took[i] += time.Since(start)
		}
	}
	b.ReportMetric(float64(took[0])/float64(took[1]), "times-pipe")
}
