package fleetcmd

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/apiconv"
)

func newRolloutWatch(socket *string) *cobra.Command {
	return output.AddFlags(&cobra.Command{
		Use: "watch ROLLOUT", Short: "Follow a rollout until it ends", Args: cobra.ExactArgs(1),
		Long: `Follows a rollout until it ends: a live view on a terminal, a line for each
change otherwise. The exit code is 0 only if every host that the rollout selects
has its target, and 3 if it ended otherwise.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !output.Structured(cmd) {
				return watch(cmd.Context(), newView(cmd.OutOrStdout()), cmdutil.Dial(*socket), args[0])
			}
			view := newDocuments(cmd)
			err := watch(cmd.Context(), view, cmdutil.Dial(*socket), args[0])
			return cmp.Or(view.err, err)
		},
	})
}

func watch(ctx context.Context, view view, c *api.Client, id string) error {
	r, err := c.WatchRollout(ctx, id, api.WatchOptions{
		OnUpdate: view.show,
		OnRetry:  func(error) { view.note("the server does not answer; the hosts keep what they have") },
	})
	switch {
	case err == nil:
		return verdict(r)
	case ctx.Err() != nil:
		return cmdutil.WithHint(fmt.Errorf("stopped watching rollout %s; it goes on", id), "afloat rollout abort %s --reason WHY ends it", id)
	}
	return err
}

// verdict makes the exit code say how the rollout ended.
func verdict(r api.Rollout) error {
	if r.Good || !r.Ended {
		return nil
	}
	hint := "afloat rollout status %s; afloat explain host ID"
	if r.State == cmdutil.Incomplete {
		hint = "it stays open: hosts get it as soon as they can, and those that failed or lost a shield with another afloat rollout start; afloat rollout status %s -o json lists them all"
	}
	return cmdutil.WithExitCode(cmdutil.ExitShort, cmdutil.WithHint(fmt.Errorf("rollout %s is %s: %s", r.ID, r.State, r.Reason), hint, r.ID))
}

// view is what watch draws on.
type view interface {
	show(api.RolloutDetail)
	note(string)
}

func newView(out io.Writer) view {
	if f, ok := wire.Unmasked(out).(*os.File); ok {
		if size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ); err == nil {
			return &screen{out: out, width: max(40, int(size.Col)), height: max(4, int(size.Row)-1)}
		}
	}
	return newLines(out)
}

func newLines(out io.Writer) *lines {
	return &lines{out: out, phases: map[string]string{}, waves: map[string]string{}}
}

// documents streams the rollout whenever it changes, with the hosts that have changed. Countdowns
// and forecasts move with the clock, so it lets a lines view decide what else is a change.
type documents struct {
	cmd     *cobra.Command
	text    bytes.Buffer
	changes *lines // writes to text
	notes   *lines
	err     error // of the first write that failed
}

func newDocuments(cmd *cobra.Command) *documents {
	v := &documents{cmd: cmd, notes: newLines(cmd.ErrOrStderr())}
	v.changes = newLines(&v.text)
	return v
}

func (v *documents) show(d api.RolloutDetail) {
	v.text.Reset()
	v.notes.noted = ""
	v.changes.show(d)
	if v.text.Len() > 0 || len(d.Members) > 0 || d.Ended {
		d.Members = output.List(d.Members)
		v.err = cmp.Or(v.err, output.Stream(v.cmd, d))
	}
}

func (v *documents) note(text string) { v.notes.note(text) }

// screen redraws the same few lines of a terminal.
type screen struct {
	out           io.Writer
	width, height int
	drawn         int // lines on the screen now
}

func (s *screen) show(d api.RolloutDetail) { s.draw(summary(d.Rollout)) }

func (s *screen) note(text string) { s.draw([]string{text}) }

func (s *screen) draw(text []string) {
	if s.drawn > 0 {
		fmt.Fprintf(wire.Unmasked(s.out), "\x1b[%dA\x1b[J", s.drawn) // up, and clear to the end
	}
	if n := len(text) - s.height; n > 0 { // what scrolled away could not be redrawn
		text = append(text[:s.height-1:s.height-1], fmt.Sprintf("  ... and %d lines more", n+1))
	}
	for _, line := range text {
		line = wire.Line(line, wire.MaxMessage) // an escape or a line break would upset the count of lines
		if r := []rune(line); len(r) > s.width {
			line = string(r[:s.width-1]) + "…"
		}
		fmt.Fprintln(s.out, line)
	}
	s.drawn = len(text)
}

// lines prints what has changed, for pipes and logs.
type lines struct {
	out     io.Writer
	state   string
	debt    string
	stopped string
	waves   map[string]string
	phases  map[string]string
	noted   string
}

func (l *lines) show(d api.RolloutDetail) {
	l.noted = ""
	for _, h := range d.Members {
		is := cmp.Or(h.PhaseLabel, apiconv.PhaseLabel(d.Rollout, h.Phase))
		if h.Reason != "" {
			is += ": " + h.Reason
		}
		if was, known := l.phases[string(h.ID)]; was != is && (known || h.Phase != "waiting") {
			l.say("%s %s", placed(h), is)
		}
		l.phases[string(h.ID)] = is
	}
	for _, w := range d.Waves {
		is := string(w.State)
		if w.Reason != "" {
			is += ": " + w.Reason
		}
		if l.waves[w.Name] != is {
			if p := phases(apiconv.PhaseCounts(d.Rollout, w.Phases)); p != "" {
				l.say("wave %s: %s (%s)", w.Name, is, p)
			} else {
				l.say("wave %s: %s", w.Name, is)
			}
		}
		l.waves[w.Name] = is
	}
	if who, _, _ := strings.Cut(d.Debt, "; the forecast"); l.debt != who { // that moves with the clock
		l.debt = who
		if who != "" {
			l.say("debt: %s", d.Debt)
		}
	}
	is := string(d.State)
	if d.Reason != "" {
		is += ": " + d.Reason
	}
	if l.state != is {
		l.say("rollout %s %s", d.ID, is)
	}
	l.state = is
	if l.stopped != d.Stopped {
		l.say("%s", cmp.Or(d.Stopped, "everything goes on"))
	}
	l.stopped = d.Stopped
}

// placed names a host and its wave; not every host is in a wave yet.
func placed(h api.RolloutHost) string {
	if h.Wave == "" {
		return h.Name
	}
	return fmt.Sprintf("%s (%s)", h.Name, h.Wave)
}

func (l *lines) note(text string) {
	if l.noted != text {
		l.say("%s", text)
	}
	l.noted = text
}

func (l *lines) say(format string, args ...any) {
	fmt.Fprintf(l.out, time.Now().Format(time.TimeOnly)+" "+format+"\n", args...)
}

const barWidth = 24

// summary is a rollout in a few lines, one for each wave.
func summary(r api.Rollout) []string {
	head := fmt.Sprintf("rollout %s  %s -> %s  %s", r.ID, r.Name, r.Target, r.State)
	if r.Reason != "" {
		head += ": " + r.Reason
	}
	out := []string{head}
	if r.Stopped != "" {
		out = append(out, "  "+r.Stopped)
	}
	wide := 0
	for _, w := range r.Waves {
		wide = max(wide, len(w.Name))
	}
	for _, w := range r.Waves {
		line := fmt.Sprintf("  %-*s %s %d/%d  %s  %s", wide, w.Name, bar(w), settled(w), w.Hosts, w.State, phases(apiconv.PhaseCounts(r, w.Phases)))
		if w.SoakLeftS > 0 {
			line += fmt.Sprintf("  soak %s", time.Duration(w.SoakLeftS*float64(time.Second)).Round(time.Second))
		}
		if w.Reason != "" {
			line += "  " + w.Reason
		}
		out = append(out, strings.TrimRight(line, " "))
	}
	if r.Care != "" && !r.Ended {
		out = append(out, "  "+r.Care)
	}
	if r.ETA != "" {
		out = append(out, "  eta: "+r.ETA)
	}
	if r.Then != "" {
		out = append(out, "  then: "+r.Then)
	}
	for _, u := range r.Unbound {
		out = append(out, "  budgets: "+u)
	}
	if r.Reboot != "" {
		out = append(out, "  reboot: "+string(r.Reboot)+", by its publisher's word")
	}
	if r.Debt != "" {
		out = append(out, "  debt: "+r.Debt)
	}
	if said := gate.Level(r.Verdict).With(strings.Join(r.Reasons, "; ")); said != "" {
		out = append(out, "  gate: "+said)
	}
	if rule := cmp.Or(r.HoldRule, r.Rule); rule != "" {
		out = append(out, "  rule: "+rule)
	}
	if r.State == "held" {
		out = append(out, fmt.Sprintf("  next: afloat rollout evidence %s shows more; resume %[1]s goes on past this, revert %[1]s takes it off, abort %[1]s leaves it where it is", r.ID))
	}
	return out
}

// settled counts the hosts of a wave that have reached the target.
func settled(w api.Wave) int { return w.Phases["done"] + w.Phases["soaking"] }

func bar(w api.Wave) string {
	if w.Hosts == 0 {
		return "[" + strings.Repeat(" ", barWidth) + "]"
	}
	n := barWidth * settled(w) / w.Hosts
	return "[" + strings.Repeat("#", n) + strings.Repeat(".", barWidth-n) + "]"
}
