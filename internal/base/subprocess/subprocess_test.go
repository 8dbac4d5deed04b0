package subprocess

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

func shell(script string) []string { return []string{"sh", "-c", script} }

func TestOutputAndExitCode(t *testing.T) {
	for _, mode := range []Mode{Group, Contained, Foreground, Detached} {
		for combined, want := range map[bool]Output{false: {"in\n", "/ x\n"}, true: {"in\n/ x\n", ""}} {
			c := Command{Args: shell(`cat; echo "$PWD $V" >&2; exit 3`), Dir: "/", Env: []string{"V=x"}, Stdin: strings.NewReader("in\n"), Combined: combined, Mode: mode}
			out, err := c.Run(t.Context())
			if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 3 || out != want {
				t.Errorf("mode %d: got %q, %v, want %q", mode, out, err, want)
			}
		}
		_, err := Command{Args: []string{"afloat-no-such-program"}, Mode: mode}.Run(t.Context())
		if _, ok := errors.AsType[StartError](err); !ok || !errors.Is(err, exec.ErrNotFound) {
			t.Errorf("mode %d, missing program: %v", mode, err)
		}
	}
}

func TestLimit(t *testing.T) {
	for _, script := range []string{"yes", "yes >&2", "echo 12345"} {
		if _, err := (Command{Args: shell(script), Limit: 5}).Run(t.Context()); !errors.Is(err, ErrOutputLimit) {
			t.Errorf("%s: %v", script, err)
		}
	}
	if out, err := (Command{Args: shell("echo 12345"), Limit: 5, Mode: Detached}).Run(t.Context()); out.Stdout != "2345\n" || err != nil {
		t.Errorf("detached: %q, %v", out, err)
	}
}

// cancelOnWrite ends a context once the program has printed something.
type cancelOnWrite context.CancelCauseFunc

var errStopped = errors.New("stopped by the test")

func (c cancelOnWrite) Write(p []byte) (int, error) {
	c(errStopped)
	return len(p), nil
}

func TestWhatEndsWithTheProgram(t *testing.T) {
	for _, tc := range []struct {
		name, script string
		mode         Mode
		want         error
		printed      string
	}{
		{"cancelled", "sleep 600 & echo >&2; wait", Group, errStopped, ""},
		{"asked to stop", "trap 'echo bye; exit' TERM; sleep 600 & echo >&2; wait", Contained, errStopped, "bye\n"},
		{"child left behind", "sleep 600 2>/dev/null &", Contained, nil, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			if _, err := (Command{Args: shell(tc.script), Stdout: w, Stderr: cancelOnWrite(cancel), Mode: tc.mode, Grace: 10 * time.Second}).Run(ctx); !errors.Is(err, tc.want) {
				t.Errorf("got %v, want %v", err, tc.want)
			}
			// The pipe ends only when the child is gone too.
			err = errors.Join(w.Close(), r.SetDeadline(time.Now().Add(time.Minute)))
			printed, errRead := io.ReadAll(r)
			if err := errors.Join(err, errRead, r.Close()); err != nil || string(printed) != tc.printed {
				t.Errorf("got %q, %v", printed, err)
			}
		})
	}
}

func TestOnlyForegroundSharesTheProcessGroup(t *testing.T) {
	own := syscall.Getpgrp()
	for _, mode := range []Mode{Group, Contained, Foreground, Detached} {
		out, err := Command{Args: []string{"cut", "-d", " ", "-f5", "/proc/self/stat"}, Mode: mode}.Run(t.Context())
		if shares := strings.TrimSpace(out.Stdout) == strconv.Itoa(own); err != nil || shares != (mode == Foreground) {
			t.Errorf("mode %d: group %q, %v", mode, out.Stdout, err)
		}
	}
}
