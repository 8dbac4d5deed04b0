package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
)

// TestMain lets the test binary act as the runner, under the name "suites".
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "suites" {
		main()
		return
	}
	m.Run()
}

// checkout is a small git repository. Its steps append their names to out/ran.
type checkout struct {
	*testing.T
	dir string
}

const commit = "git add . && git -c user.name=t -c user.email=t@example.org -c commit.gpgsign=false commit -qm t"

func newCheckout(t *testing.T, files map[string]string) checkout {
	c := checkout{t, t.TempDir()}
	files[".gitignore"], files["out/ran"] = "out\n", ""
	for name, text := range files {
		path := filepath.Join(c.dir, name)
		c.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)))
	}
	self, err := os.Executable()
	c.must(errors.Join(err, os.Symlink(self, c.dir+"/out/suites")))
	c.expect("mkdir out/tmp && git init -q && "+commit, "", true)
	return c
}

func (c checkout) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// read returns the words of a file, or "" if it does not exist.
func (c checkout) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(c.dir, name))
	return strings.Join(strings.Fields(string(text)), " ")
}

func (c checkout) command(script string) *exec.Cmd {
	cmd := exec.CommandContext(c.Context(), "bash", "-c", "export PATH=$PWD/out:$PATH TMPDIR=$PWD/out/tmp; : >out/ran; "+script)
	cmd.Dir = c.dir
	return cmd
}

func (c checkout) expect(script, ran string, ok bool, patterns ...string) {
	c.Helper()
	out, err := c.command(script).CombinedOutput()
	if got := c.read("out/ran"); (err == nil) != ok || got != ran {
		c.Errorf("%s: ran %q with error %v, want %q and success %t\n%s", script, got, err, ran, ok, out)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).Match(out) {
			c.Errorf("%s: nothing matches %q in:\n%s", script, pattern, out)
		}
	}
}

func TestLongTierResumes(t *testing.T) {
	c := newCheckout(t, map[string]string{
		"test/full/a_test.go": "func TestKillServer(\nfunc TestDrainTime(\nfunc TestSmokeReboot(\n",
		"Makefile":            "test: ## not a suite\n\tfalse\ninclude test/suites.mk\n",
		"test/suites.mk": "flaky: ## fails at first\n\techo flaky >>out/ran; test -e out/fixed\n" +
			"steady: ## passes\n\t@echo steady >>out/ran; echo --- SKIP: TestOther\n" +
			"lab: ## guests\n\techo lab $(SUITE) >>out/ran\n",
	})
	c.expect("suites --list", "", true, "^flaky\nsteady\nlab-kill\n$")
	c.expect("suites", "flaky steady lab kill", false, "SKIP: TestOther")
	c.expect("touch out/fixed && suites", "flaky", true)
	c.expect("suites", "", true)
	c.expect("touch new.go && suites steady lab-kill-server", "steady lab kill-server", true)
	c.expect("suites absent", "", false, `unknown name "absent"`)
}

func TestTableResumesOnOneCommit(t *testing.T) {
	c := newCheckout(t, map[string]string{"t.yaml": `
prelude: 'ran() { echo $1 | tee -a out/ran; }'
setup:
- {name: build, run: 'ran build >out/program; test ! -e out/broken', outputs: [out/program]}
- {name: unused, run: ran unused}
steps:
- {name: steady, run: ran steady, prints: steady, needs: [build], alone: true}
- {name: flaky, run: 'ran flaky; test -e out/fixed', prints: flaky, needs: [build]}
`})
	const check = "suites -table t.yaml"
	c.expect(check, "build flaky steady", false, "failed: flaky;")
	c.expect(check, "flaky", false)
	c.expect("touch out/fixed; echo other >out/program; "+check, "build flaky", true, "everything passed")
	c.expect(check+" && cat out/t/*/times.txt", "", true, `FAIL flaky .*\n.*\nok +flaky +\d+s elapsed +\d+s CPU`)
	c.expect("touch new.go; "+check, "", false, "uncommitted changes")
	c.expect(check+" steady", "build steady", true, `0 not run, in \w+\n$`)
	c.expect(commit+"; touch out/broken; "+check, "build", false, "set-up step build")
}

func TestStepsThatProveNothingFail(t *testing.T) {
	c := newCheckout(t, map[string]string{
		"go.mod": "module m\n",
		"p/p_test.go": `package p
import ("strings"; "testing")
func TestA(t *testing.T) { t.Run("good", func(*testing.T) {}); t.Run("skips", func(t *testing.T) { t.Skip() }) }
func TestB(t *testing.T) {}
func TestBad(t *testing.T) { t.Error("the cause", strings.Repeat("\nconsole", 30)) }
`,
		"t.yaml": `
steps:
- {name: good, tests: {p: [TestA/good, TestB]}}
- {name: skips, tests: {p: [TestA]}}
- {name: unmatched, tests: {p: [TestA/absent]}}
- {name: bad, tests: {p: [all]}}
- {name: silent, run: 'true', prints: done}
- {name: hangs, run: sleep infinity, prints: done, limit: 100ms}
`})
	c.expect("CGO_ENABLED=0 suites -grace 0s -table t.yaml", "", false, "ok +good", "FAIL skips .*skipped TestA/skips", "FAIL unmatched .*no pass of TestA/absent",
		"FAIL bad .*exit status 1", "p_test.go:5: the cause", `FAIL silent .*lacks "done"`, "FAIL hangs .*time limit of 100ms", "1 passed, 0 passed earlier, 5 failed")
}

func TestChangedSourceEndsTheRun(t *testing.T) {
	c := newCheckout(t, map[string]string{"t.yaml": `
steps:
- {name: edits, run: echo x | tee new.go, prints: x, alone: true}
- {name: later, run: echo x | tee out/ran, prints: x, alone: true}
`})
	c.expect("suites -table t.yaml", "", false, "FAIL edits .*checkout changed", "1 not run")
}

func TestTwoStepsRunAtOnce(t *testing.T) {
	c := newCheckout(t, map[string]string{"t.yaml": `
steps:
- {name: writer, run: echo x | tee out/pipe, prints: x, limit: 2m}
- {name: reader, run: cat out/pipe, prints: x, limit: 2m}
`})
	c.expect("mkfifo out/pipe; suites -table t.yaml", "", true)
}

func TestInterruptionLeavesNothing(t *testing.T) {
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGKILL} {
		c := newCheckout(t, map[string]string{"t.yaml": `
steps:
- name: lab
  prints: done
  run: |
    touch $TMPDIR/disk
    setsid --fork sh -c 'trap "" TERM; sleep infinity & echo $! >out/guest; wait'
    test -e out/fixed || sleep infinity
    echo done | tee out/ran
`})
		const check = "suites -grace 0s -table t.yaml"
		first := c.command("exec " + check)
		c.must(first.Start())
		polltest.Until(t, "the detached process", func() bool { return c.read("out/guest") != "" })
		c.expect("test -e /proc/$(cat out/guest) && ls out/tmp/*/disk", "", true)
		c.expect(check, "", false, "another run")
		c.must(first.Process.Signal(signal))
		if first.Wait() == nil {
			t.Errorf("the run passed after the signal %q", signal)
		}
		c.expect("flock out/suites.lock test ! -e /proc/$(cat out/guest) && ls out/tmp", "", true, "^$")
		c.expect("touch out/fixed; "+check, "done", true)
	}
}
