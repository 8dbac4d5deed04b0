package main

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/cli/clitest"
)

var (
	// plainCall matches a line that a shell would only split at its spaces.
	plainCall = regexp.MustCompile(`^afloat( +[\w=.,:/%@+-][\w=.,:/%@+!-]*)*$`)
	// stateFile matches a file in $STATE, with or without quotes.
	stateFile = regexp.MustCompile(`"\$STATE(/[\w.-]+)"|\$STATE(/[\w.-]+)`)
)

// expandState replaces $STATE in a line by its last value in env, unless that needs quotes.
func expandState(line string, env []string) string {
	for _, entry := range slices.Backward(env) {
		if dir, found := strings.CutPrefix(entry, "STATE="); found && !strings.ContainsAny(dir, " $") {
			return stateFile.ReplaceAllString(line, dir+"$1$2")
		}
	}
	return line
}

// plainArguments returns the call of afloat that a command stands for. It reports false if the command needs a shell or has input.
func plainArguments(cmd *exec.Cmd) ([]string, bool) {
	args := cmd.Args
	usesShell := len(args) == 3 && args[0] == "bash" && args[1] == "-c"
	if usesShell {
		if line := expandState(args[2], cmd.Env); plainCall.MatchString(line) {
			args = strings.Fields(line)
		}
	}
	return args, args[0] == "afloat" && cmd.Stdin == nil
}

// runWith returns a runProgram that gives plain calls straight to a worker. A shell's calls reach one through the relay.
func runWith(workers *clitest.Pool) func(context.Context, *exec.Cmd) error {
	return func(ctx context.Context, cmd *exec.Cmd) error {
		if args, plain := plainArguments(cmd); plain {
			return workers.Run(ctx, cmd, args)
		}
		return cmd.Run()
	}
}

// TestWorkersAnswerAsProcessesDo runs each command as a plain line, through the relay, and as a process.
// The second round would show what a worker has kept from the first.
func TestWorkersAnswerAsProcessesDo(t *testing.T) {
	t.Parallel()
	w, err := newWorld(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := w.close(); err != nil {
			t.Error(err)
		}
	}()
	r := newRunner(w, io.Discard)
	const asProcess = "unset " + clitest.EnvSocket + "; "
	answer := func(line string, plain bool) string {
		cmd := exec.Command("bash", "-c", line)
		cmd.Env = []string{"STATE=/state"}
		if _, got := plainArguments(cmd); got != plain {
			t.Errorf("%q goes to a worker: %v, want %v", line, got, plain)
		}
		if err := r.command(t.Context(), line); err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf("%sexit %d", r.output, r.exit)
	}
	for _, round := range []string{"join web 2\n" + weekly + "publish openssl 1.1\nwait 2d", "off web-1\nwait 3d"} {
		if err := r.play(t.Context(), strings.NewReader(round)); err != nil {
			t.Fatal(err)
		}
		for _, line := range []string{"afloat status", "afloat host list --select name!=web-1 -o json", "afloat host list", "afloat rollout status r9", "afloat absent",
			`afloat policy check "$STATE/p.yaml"`, "afloat policy check $STATE/absent"} {
			want := answer(asProcess+line, false)
			for _, got := range []string{answer(line, true), answer(line+";", false)} {
				if got != want {
					t.Errorf("%s: a worker answers:\n%s\nand a process:\n%s", line, got, want)
				}
			}
		}
		for _, line := range []string{`echo '{name: p, target: {packages: security}}' | afloat policy check /dev/stdin`, `afloat policy check <(echo 'name: [')`,
			`cd "$STATE"; afloat policy check p.yaml`, "afloat absent 2>/dev/null", "afloat host list | sort -r", "afloat host list | { exec <&-; }; afloat host list"} {
			if got, want := answer(line, false), answer(asProcess+line, false); got != want {
				t.Errorf("%s: a worker answers:\n%s\nand a process:\n%s", line, got, want)
			}
		}
	}
}
