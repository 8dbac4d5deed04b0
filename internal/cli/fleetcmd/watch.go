package fleetcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func newRolloutWatch(socket *string) *cobra.Command {
	cmd := &cobra.Command{
		Use: "watch ROLLOUT", Short: "Follow a rollout until it ends",
		Long: `Follow a rollout until it ends. A terminal shows a live summary; a pipe gets one
line for each event. Interrupting the command does not affect the rollout. If the
stored policy of that name is about to run, the command waits for that rollout.

A held or paused rollout has not ended, so the command keeps waiting. The exit
code is 0 if every selected host has the change, and 3 otherwise. It is 4 if
--timeout passes first.`,
		Example: `  afloat rollout watch r1
  afloat rollout watch r1 --timeout 2h -o json`,
		Args: cobra.ExactArgs(1),
	}
	limit := timeoutFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		defer limit(cmd)()
		if err := awaitRun(cmd, cmdutil.Dial(*socket), args[0]); err != nil {
			return err
		}
		if !output.Structured(cmd) {
			return watch(cmd, newView(cmd.OutOrStdout()), cmdutil.Dial(*socket), args[0])
		}
		view := newDocuments(cmd)
		err := watch(cmd, view, cmdutil.Dial(*socket), args[0])
		return cmp.Or(view.err, err)
	}
	return output.AddFlags(cmd)
}

// awaitRun waits while the stored policy of that name is about to run. Until then, the name would mean its previous rollout.
func awaitRun(cmd *cobra.Command, c *api.Client, name string) error {
	if state.IsID(name) {
		return nil
	}
	for announced := false; ; announced = true {
		p, err := c.Policy(cmd.Context(), name)
		if due := err == nil && p.State == api.PolicyDue && p.WaitingHosts == 0; !due { // the watch reports any error
			return nil
		}
		if !announced {
			fmt.Fprintf(cmd.ErrOrStderr(), "waiting for policy %s to start its rollout\n", name)
		}
		if wait.Sleep(cmd.Context(), 250*time.Millisecond) != nil {
			return fmt.Errorf("stopped waiting for policy %s: %w", name, context.Cause(cmd.Context()))
		}
	}
}

// exitTimeout is the exit code when --timeout has passed.
const exitTimeout = 4

var errTimeout = errors.New("--timeout has passed")

// timeoutFlag adds --timeout. Its result limits the command's context, and returns the function that releases it.
func timeoutFlag(cmd *cobra.Command) func(*cobra.Command) context.CancelFunc {
	limit := flags.Duration(cmd.Flags(), "timeout", 0, "stop waiting after this time, with exit code 4; the rollout continues (default: no limit)")
	return func(cmd *cobra.Command) context.CancelFunc {
		if *limit == 0 {
			return func() {}
		}
		ctx, cancel := context.WithTimeoutCause(cmd.Context(), *limit, cmdutil.WithExitCode(exitTimeout, errTimeout))
		cmd.SetContext(ctx)
		return cancel
	}
}

func watch(cmd *cobra.Command, view display, c *api.Client, id string) error {
	ctx := cmd.Context()
	r, err := c.WatchRollout(ctx, id, api.WatchOptions{
		OnUpdate: view.show,
		OnRetry:  func(error) { view.note("cannot reach the server; retrying (hosts keep their current state)") },
	})
	switch {
	case err == nil:
		if err := verdict(cmd, r); err != nil {
			return cmdutil.WithHint(err, `run "afloat rollout status %s" for details`, r.ID)
		}
		return nil
	case errors.Is(context.Cause(ctx), errTimeout):
		return cmdutil.WithHint(fmt.Errorf("rollout %s has not ended: %w", id, context.Cause(ctx)), `run "afloat rollout status %s"`, id)
	case ctx.Err() != nil:
		r.ID = cmp.Or(r.ID, id) // there may have been no answer yet
		return cmdutil.WithHint(fmt.Errorf("stopped watching; rollout %s continues", id), "%s", endAdvice(r))
	}
	return err
}

// verdict returns an error with exit code 3 if the rollout ended badly. The error has the reason
// only if the command has not printed it as text.
func verdict(cmd *cobra.Command, r api.Rollout) error {
	if r.Good || !r.Ended {
		return nil
	}
	err := fmt.Errorf("rollout %s is %s", r.ID, stateAndHalt(r))
	if output.Structured(cmd) {
		err = fmt.Errorf("%w: %s", err, r.Reason)
	}
	return cmdutil.WithExitCode(cmdutil.ExitShort, err)
}

// display is what watch draws on.
type display interface {
	show(api.RolloutDetail)
	note(string)
}

func newView(out io.Writer) display {
	if f, ok := wire.Unmasked(out).(*os.File); ok {
		if size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ); err == nil {
			return &screen{out: out, width: max(40, int(size.Col)), height: max(4, int(size.Row)-1)}
		}
	}
	return newEventLog(out)
}

// documents streams the rollout whenever it changes, with the hosts that have changed.
type documents struct {
	cmd   *cobra.Command
	last  string // the fingerprint of the last document
	debt  debtTracker
	notes *eventLog
	err   error // of the first write that failed
}

func newDocuments(cmd *cobra.Command) *documents {
	return &documents{cmd: cmd, notes: newEventLog(cmd.ErrOrStderr())}
}

func (v *documents) show(d api.RolloutDetail) {
	v.notes.noted = ""
	if now := fingerprint(d.Rollout); v.debt.update(d.Rollout) || now != v.last || len(d.Members) > 0 || d.Ended {
		d.Members, v.last = output.List(d.Members), now
		v.err = cmp.Or(v.err, output.Stream(v.cmd, d))
	}
}

func (v *documents) note(text string) { v.notes.note(text) }

// fingerprint leaves out countdowns and forecasts, which move with the clock.
func fingerprint(r api.Rollout) string {
	parts := []string{string(r.State), r.Reason, r.Stopped}
	for _, w := range r.Waves {
		parts = append(parts, string(w.State), w.Reason)
	}
	return strings.Join(parts, "\n")
}

// screen redraws the same few lines of a terminal.
type screen struct {
	out           io.Writer
	width, height int
	drawn         int // rows on the screen now
	// members has all hosts, because a response lists only those that changed.
	members []api.RolloutHost
	places  map[string]int // in members, by ID
}

func (s *screen) show(d api.RolloutDetail) {
	if s.places == nil {
		s.places = map[string]int{}
	}
	for _, h := range d.Members {
		if i, known := s.places[h.ID]; known {
			s.members[i] = h
		} else {
			s.places[h.ID], s.members = len(s.members), append(s.members, h)
		}
	}
	d.Members = s.members
	failures := failureLines(d, false)
	if len(failures) == 0 { // only the first response has the updates then
		d.Updates = nil
	}
	lines := slices.DeleteFunc(summary(d, cmdutil.Now(), false), func(line string) bool {
		return strings.HasPrefix(line, "Next:") && strings.Contains(line, "afloat rollout watch ")
	})
	s.draw(append(lines, failures...))
}

func (s *screen) note(text string) { s.draw([]string{text}) }

func (s *screen) draw(lines []string) {
	if s.drawn > 0 {
		fmt.Fprintf(wire.Unmasked(s.out), "\x1b[%dA\x1b[J", s.drawn) // up, and clear to the end
	}
	var rows []string
	for _, line := range lines {
		// An escape, a line break or a line that the terminal wraps would upset the count of rows.
		for row := range slices.Chunk([]rune(wire.Line(line, wire.MaxMessage)), s.width) {
			rows = append(rows, string(row))
		}
	}
	if n := len(rows) - s.height; n > 0 { // what scrolled away could not be redrawn
		rows = append(rows[:s.height-1], fmt.Sprintf("  ... and %d more lines", n+1))
	}
	for _, row := range rows {
		fmt.Fprintln(s.out, row)
	}
	s.drawn = len(rows)
}
