package demo

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/wait"
)

// shell types afloat's own commands, as an operator would, and shows them.
type shell struct {
	bin string   // path of the afloat binary
	env []string // of every command
	dir string   // that they run in: what they name is there
	out io.Writer
	// steps counts the steps begun so far.
	steps int
	mu    sync.Mutex // guards out: the load prints from its own goroutine
}

// say prints one line of the story.
func (s *shell) say(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Fprintf(s.out, format+"\n", args...)
}

// step opens a numbered step, and says what is about to happen.
func (s *shell) step(title, format string, args ...any) {
	s.steps++
	s.say("\nStep %d: %s", s.steps, title)
	s.say(format, args...)
}

// shown says what a step has shown.
func (s *shell) shown(format string, args ...any) { s.say("=> "+format, args...) }

// run shows a command but not its output, which only an error includes.
func (s *shell) run(ctx context.Context, args ...string) error {
	s.say("$ afloat %s", quote(args))
	_, err := s.quiet(ctx, args...)
	return err
}

// exec shows a command and its output as it comes; it returns what it printed.
func (s *shell) exec(ctx context.Context, args ...string) (string, error) {
	s.say("$ afloat %s", quote(args))
	cmd := s.command(ctx, args)
	r, w := io.Pipe()
	cmd.Stdout, cmd.Stderr = w, w // one pipe, so that the lines keep their order
	var kept bytes.Buffer
	var wg sync.WaitGroup
	wg.Go(func() { s.indent(io.TeeReader(r, &kept)) })
	err := cmd.Run()
	w.Close()
	wg.Wait()
	if err != nil {
		return kept.String(), fmt.Errorf("run afloat %s: %w", quote(args), err)
	}
	return kept.String(), nil
}

// fails runs a command that must be refused, and shows the refusal.
func (s *shell) fails(ctx context.Context, args ...string) error {
	_, err := s.exec(ctx, args...)
	if _, ok := errors.AsType[*exec.ExitError](err); ok {
		return nil
	}
	if err == nil {
		return fmt.Errorf("run afloat %s: it succeeded, but was expected to fail", quote(args))
	}
	return err
}

// ask runs a listing quietly and decodes its JSON.
func (s *shell) ask(ctx context.Context, into any, args ...string) error {
	var stdout, stderr bytes.Buffer
	cmd := s.command(ctx, append(args, "-o", "json"))
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil && stdout.Len() == 0 { // some answers come with an exit code that says no
		return fmt.Errorf("run afloat %s: %w: %s", quote(args), err, strings.TrimSpace(stderr.String()))
	}
	if err := json.Unmarshal(stdout.Bytes(), into); err != nil {
		return fmt.Errorf("run afloat %s: read its JSON: %w", quote(args), err)
	}
	return nil
}

// quiet runs a command and returns its output without showing either.
func (s *shell) quiet(ctx context.Context, args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := s.command(ctx, args)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("run afloat %s: %w: %s", quote(args), err, strings.TrimSpace(stderr.String()))
	}
	return stdout.String(), nil
}

func (s *shell) command(ctx context.Context, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.bin, args...)
	cmd.Env, cmd.Dir = s.env, s.dir
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

// noise matches the lines of "rollout watch" that the story leaves out: a host's intermediate
// phases, and the exit message that repeats the result. No check depends on it.
var noise = regexp.MustCompile(`^\S+ \S+ h\d+: (starting|waiting|applying)|^afloat: rollout \S+ is reverted$|^hint: run "\S+ rollout status`)

func (s *shell) indent(r io.Reader) {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		if !noise.MatchString(lines.Text()) {
			s.say("  %s", strings.TrimRight(lines.Text(), " "))
		}
	}
	_, _ = io.Copy(io.Discard, r) // after a line too long to show, the command must still end
}

// until asks again and again until done says yes, or ctx or the limit ends it.
func until(ctx context.Context, limit time.Duration, what string, done func() (bool, error)) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("timed out after %s waiting for %s", humanize.Duration(limit), what))
	defer cancel()
	var last error
	for range wait.Poll(ctx, 300*time.Millisecond) {
		ok, err := done()
		if ok {
			return nil
		}
		if err != nil {
			last = err
		}
	}
	return errors.Join(context.Cause(ctx), last)
}

// quote joins arguments as they would be typed.
func quote(args []string) string {
	out := make([]string, len(args))
	for i, a := range args {
		out[i] = a
		if a == "" || strings.ContainsAny(a, " \t\n'\"$&|;<>()*?") {
			out[i] = "'" + strings.ReplaceAll(a, "'", `'\''`) + "'"
		}
	}
	return strings.Join(out, " ")
}
