package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

var errSourceChanged = errors.New("the checkout changed during the run; see git status")

// runner runs the steps of a table that have not passed on this source.
type runner struct {
	table
	source source
	dir    string // has the logs and results
	grace  time.Duration
	lock   *os.File // locked while any process of the runner lives
}

func (r *runner) run(ctx context.Context) (err error) {
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return err
	}
	r.lock, err = os.Create("out/suites.lock")
	if err != nil {
		return err
	}
	defer r.lock.Close()
	if err := syscall.Flock(int(r.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return fmt.Errorf("another run is using this checkout: lock %s: %w", r.lock.Name(), err)
	}

	start := time.Now()
	pending := slices.DeleteFunc(slices.Clone(r.Steps), r.passed)
	earlier := len(r.Steps) - len(pending)
	fmt.Printf("%d to run, %d passed earlier; logs and times are in %s\n", len(pending), earlier, r.dir)
	if err := r.setUp(ctx, pending); err != nil {
		return err
	}
	passed, failed := r.runQueue(ctx, newQueue(pending))
	notRun := len(pending) - passed - len(failed)
	fmt.Printf("%d passed, %d passed earlier, %d failed, %d not run, in %s\n", passed, earlier, len(failed), notRun, time.Since(start).Round(time.Second))
	if len(failed) > 0 {
		return fmt.Errorf("failed: %s; the same command resumes the run", strings.Join(failed, " "))
	}
	return context.Cause(ctx)
}

// setUp repeats a set-up step unless its outputs show that its work is still there.
func (r *runner) setUp(ctx context.Context, pending []step) error {
	for _, s := range r.setupFor(pending) {
		if len(s.Outputs) > 0 && r.passed(s) {
			continue
		}
		if err := r.record(r.attempt(ctx, s)); err != nil {
			return fmt.Errorf("set-up step %s: %w", s.Name, err)
		}
	}
	return nil
}

// runQueue continues after a failure, so that one run shows all of them.
func (r *runner) runQueue(ctx context.Context, q *queue) (passed int, failed []string) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	results := make(chan result)
	for {
		if ctx.Err() == nil {
			for _, s := range q.take() {
				go func() { results <- r.attempt(ctx, s) }()
			}
		}
		if len(q.running) == 0 {
			return passed, failed
		}
		res := <-results
		q.finish(res.step.Name)
		err := r.record(res)
		if err == nil {
			passed++
		} else {
			failed = append(failed, res.step.Name)
		}
		if errors.Is(err, errSourceChanged) {
			cancel(err)
		}
	}
}

func (r *runner) path(s step, extension string) string { return filepath.Join(r.dir, s.Name+extension) }

func (r *runner) attempt(ctx context.Context, s step) result {
	fmt.Println("run ", s.Name)
	start := time.Now()
	cpu, err := r.execute(ctx, s)
	elapsed := time.Since(start)
	output, readErr := os.ReadFile(r.path(s, ".log"))
	now, sourceErr := readSource()
	err = errors.Join(err, readErr, sourceErr)
	if sourceErr == nil && now != r.source {
		err = errSourceChanged
	}
	if err == nil {
		err = s.verify(string(output))
	}
	return result{step: s, elapsed: elapsed, cpu: cpu, output: string(output), err: err}
}

// execute runs the step under a supervisor, which outlives a killed runner to clean up.
func (r *runner) execute(ctx context.Context, s step) (cpu time.Duration, err error) {
	log, err := os.Create(r.path(s, ".log"))
	if err != nil {
		return 0, err
	}
	defer log.Close()
	ctx, cancel := context.WithTimeoutCause(ctx, s.limit(), fmt.Errorf("exceeded its time limit of %s", s.limit()))
	defer cancel()
	var report strings.Builder
	cmd := exec.CommandContext(ctx, "/proc/self/exe", "-grace", r.grace.String(), "-supervise", r.Prelude+"\n"+s.script())
	cmd.Args[0] = os.Args[0]
	cmd.Env = append(os.Environ(), "RESULTS="+r.dir)
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = &report, log, []*os.File{r.lock}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGTERM}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	err = cmd.Run()
	cpu, _ = time.ParseDuration(report.String()) // a supervisor that could not start reports nothing
	if err != nil && ctx.Err() != nil {
		return cpu, context.Cause(ctx)
	}
	return cpu, err
}
