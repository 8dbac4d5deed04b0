package main

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/cli"
)

// workerName is the name under which the test binary runs afloat's commands one after the other.
// Starting a process takes several times as long as most commands do, and the tests run thousands.
const workerName = "afloat-worker"

// call is a run of afloat.
type call struct {
	Args, Env []string
	Dir       string
	// Merged sends the standard error to the standard output.
	Merged bool
}

type callResult struct {
	Stdout, Stderr []byte
	Exit           int
}

type exitStatus int

func (s exitStatus) Error() string { return fmt.Sprint("exit status ", int(s)) }
func (s exitStatus) ExitCode() int { return int(s) }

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

// callOf returns the call that a command stands for. It reports false if the command needs a shell or has input.
func callOf(cmd *exec.Cmd) (call, bool) {
	args := cmd.Args
	usesShell := len(args) == 3 && args[0] == "bash" && args[1] == "-c"
	if usesShell {
		if line := expandState(args[2], cmd.Env); plainCall.MatchString(line) {
			args = strings.Fields(line)
		}
	}
	return call{Args: args, Env: cmd.Environ(), Dir: cmd.Dir, Merged: cmd.Stdout == cmd.Stderr}, args[0] == "afloat" && cmd.Stdin == nil
}

// worker is a process that serves calls. Its own standard input is empty.
type worker struct {
	process *exec.Cmd
	pipes   [2]*os.File
	calls   *gob.Encoder
	results *gob.Decoder
	served  int
}

func startWorker() (*worker, error) {
	callsIn, callsOut, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer callsIn.Close()
	resultsIn, resultsOut, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, callsOut.Close())
	}
	defer resultsOut.Close()
	w := &worker{process: exec.Command(workerName), pipes: [2]*os.File{callsOut, resultsIn}, calls: gob.NewEncoder(callsOut), results: gob.NewDecoder(resultsIn)}
	w.process.ExtraFiles, w.process.Stderr = []*os.File{callsIn, resultsOut}, os.Stderr // for a panic
	if err := w.process.Start(); err != nil {
		return nil, errors.Join(err, callsOut.Close(), resultsIn.Close())
	}
	return w, nil
}

// stop ends a worker that is idle or has failed.
func (w *worker) stop() error {
	return errors.Join(w.pipes[0].Close(), w.pipes[1].Close(), w.process.Wait())
}

// workerPool has the idle workers.
type workerPool struct {
	mu   sync.Mutex
	idle []*worker
}

func (p *workerPool) take() (*worker, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return startWorker()
	}
	w := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	return w, nil
}

// maxCalls bounds a worker's memory: cobra keeps each flag that has a completion until the process ends.
const maxCalls = 200

// put takes back a worker that has served a call.
func (p *workerPool) put(w *worker) error {
	w.served++
	if w.served == maxCalls {
		return w.stop()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, w)
	return nil
}

func (p *workerPool) close() (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.idle {
		err = errors.Join(err, w.stop())
	}
	return err
}

// run is runProgram. It gives a plain call of afloat to a worker, and starts a process for any other command.
func (p *workerPool) run(ctx context.Context, cmd *exec.Cmd) error {
	c, plain := callOf(cmd)
	if !plain {
		return cmd.Run()
	}
	w, err := p.take()
	if err != nil {
		return err
	}
	keepAlive := context.AfterFunc(ctx, func() { _ = w.process.Process.Kill() }) // it may have ended
	var result callResult
	if err = w.calls.Encode(c); err == nil {
		err = w.results.Decode(&result)
	}
	if alive := keepAlive(); !alive || err != nil {
		cause := errors.Join(ctx.Err(), err, w.stop()).Error() // as text, or the worker's exit code would count as the command's
		return fmt.Errorf("the worker has ended during %q: %s", c.Args, cause)
	}
	_, outErr := cmd.Stdout.Write(result.Stdout)
	_, errErr := cmd.Stderr.Write(result.Stderr)
	if err := errors.Join(outErr, errErr, p.put(w)); err != nil || result.Exit == 0 {
		return err
	}
	return exitStatus(result.Exit)
}

// serveCalls is the main function of a worker.
func serveCalls() error {
	calls, results := gob.NewDecoder(os.NewFile(3, "calls")), gob.NewEncoder(os.NewFile(4, "results"))
	home, err := os.Getwd()
	for err == nil {
		var c call
		var result callResult
		if err = calls.Decode(&c); errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			result, err = c.run()
		}
		if err == nil {
			err = errors.Join(os.Chdir(home), results.Encode(result))
		}
	}
	return err
}

// enter gives this process the call's arguments, environment and directory.
func (c call) enter() (err error) {
	os.Args = c.Args
	os.Clearenv()
	for _, entry := range c.Env {
		name, value, _ := strings.Cut(entry, "=")
		err = errors.Join(err, os.Setenv(name, value))
	}
	if c.Dir != "" {
		err = errors.Join(err, os.Chdir(c.Dir))
	}
	return err
}

func (c call) run() (result callResult, err error) {
	if err := c.enter(); err != nil {
		return result, err
	}
	var files [2]*os.File
	for i := range files {
		fd, err := unix.MemfdCreate("output", unix.MFD_CLOEXEC)
		if err != nil {
			return result, err
		}
		files[i] = os.NewFile(uintptr(fd), "output")
		defer files[i].Close()
	}
	ownStderr := os.Stderr
	os.Stdout, os.Stderr = files[0], files[1]
	if c.Merged {
		os.Stderr = files[0]
	}
	result.Exit = cli.Main()
	os.Stderr = ownStderr
	stdout, outErr := io.ReadAll(io.NewSectionReader(files[0], 0, maxOutput))
	stderr, errErr := io.ReadAll(io.NewSectionReader(files[1], 0, maxOutput))
	result.Stdout, result.Stderr = stdout, stderr
	return result, errors.Join(outErr, errErr)
}

// TestWorkersAnswerAsProcessesDo runs each command as a plain line, and with a semicolon that needs a shell.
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
	answer := func(line string, plain bool) string {
		cmd := exec.Command("bash", "-c", line)
		cmd.Env = []string{"STATE=/state"}
		if _, got := callOf(cmd); got != plain {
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
			if got, want := answer(line, true), answer(line+";", false); got != want {
				t.Errorf("%s: a worker answers:\n%s\nand a process:\n%s", line, got, want)
			}
		}
	}
}
