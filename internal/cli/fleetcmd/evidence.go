package fleetcmd

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/view"
)

func newRolloutEvidence(socket *string) *cobra.Command {
	cmd := &cobra.Command{Use: "evidence ROLLOUT", Short: "Show the crashes, failed updates and statistics behind the gate's verdict",
		Long: `Show the crashes on a rollout's hosts, the findings of each stop rule, and what
was compared.

The risk score is an e-value. It stays near 1 or below for a harmless change, and
grows as changed hosts crash more often than expected. Other stop rules, such as
crash-cap, can hold or revert a rollout at any score. Package updates and
restarts show the score only once a host has crashed.

In the table, AFTER is the time from the change to the crash. COUNTS is "no" for
a crash that an operator accepted by resuming the rollout.

For package updates, it also shows each update that a host could not install or
keep, with the failed unit's last log lines and the package manager's output.`,
		Example: `  afloat rollout evidence r1`,
		Args:    cobra.ExactArgs(1)}
	output.AddFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		e, err := cmdutil.Dial(*socket).Evidence(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		t := cmdutil.Table{Head: []string{"TIME", "HOST", "KIND", "AFTER", "COUNTS", "SIGNATURE", "TEXT"}}
		for _, x := range e.Events {
			counts := "yes"
			if x.Passed {
				counts = "no (accepted)"
			}
			text, _, _ := strings.Cut(x.Text, "\n")
			t.Add(humanize.Time(x.At.Local()), x.Name, string(x.Kind), humanize.Rounded(x.After.Round(time.Second)), counts, fmt.Sprintf("%.12s", x.Signature), text)
		}
		if output.Structured(cmd) {
			return cmdutil.Write(cmd, e, t)
		}
		if _, err := fmt.Fprintln(cmd.OutOrStdout(), strings.Join(append(findings(e).lines(), failedUpdates(e.Updates)...), "\n")); err != nil || len(e.Events) == 0 {
			return err
		}
		fmt.Fprintln(cmd.OutOrStdout())
		return cmdutil.Write(cmd, e, t)
	}
	return cmd
}

func stops(level api.VerdictLevel) bool {
	return level == api.VerdictHold || level == api.VerdictRevert
}

func headline(e api.Evidence) string {
	switch {
	case stops(e.Gate.Level):
		return string(e.Gate.Level)
	case e.Hold != "":
		return gate.LevelHold.With(e.Hold)
	case e.Undo != nil && len(e.Undo.Packages) > 0:
		return "an operator has reverted updates; no stop rule holds the others"
	case e.Undo != nil && len(e.Updates) > 0:
		return "updates failed on some hosts, and the rollout was reverted"
	case e.Undo != nil:
		return "the rollout was reverted; no stop rule applies now"
	case len(e.Updates) > 0:
		return "updates failed on some hosts; no stop rule holds the others"
	}
	return cmp.Or(e.Summary, gate.Level(e.Gate.Level).Words())
}

func findings(e api.Evidence) (f fields) {
	crashStatistics := !e.Userspace || len(e.Events) > 0
	f.add("Verdict", headline(e))
	addHeld(&f, e.Held, true)
	f.add("Revert", view.UndoText(api.Rollout{Undo: e.Undo}))
	for _, x := range e.Gate.Findings {
		switch {
		case stops(x.Level):
			f.add("Finding", fmt.Sprintf("%s (%s): %s", x.Level, cmp.Or(x.Code, x.Rule), x.Text), x.Detail)
		case crashStatistics:
			f.add("Finding", x.Text, x.Detail)
		}
	}
	if e.Exposed > 0 || len(e.Updates) == 0 { // hosts that failed at once were never observed with the change
		f.add("Observed", fmt.Sprintf("%s with the change, for %s in total", humanize.Count(e.Exposed, "host"), hostTime(e.Hours)))
	}
	crashes := "none"
	if len(e.Events) > 0 {
		crashes = humanize.Count(e.Crashed, "host")
		if e.CrashedSince > 0 {
			crashes += fmt.Sprintf(", and %d since the rollout finished", e.CrashedSince)
		}
		crashes += "; " + humanize.Count(len(e.Events), "event") + " listed below"
	}
	if crashStatistics {
		f.add("Crashes", crashes)
	}
	if len(e.Updates) > 0 {
		f.add("Updates", humanize.Count(len(e.Updates), "failure")+", listed below")
	}
	if !crashStatistics {
		return f
	}
	f.add("Risk", fmt.Sprintf("score %s from the crash rate alone (holds at %s, reverts at %s)", score(e.Gate.E), score(e.Levels.Hold), score(e.Levels.Revert)))
	return f
}

// failedUpdates describes each failure in a paragraph. Log lines come from hosts, so they are made safe for a terminal.
func failedUpdates(all []api.UpdateFailure) (lines []string) {
	for _, u := range all {
		var f fields
		f.add("Host", wire.Line(u.Name, wire.MaxMessage))
		f.add("Updates", wire.Line(strings.Join(u.Updates, ", "), wire.MaxMessage))
		f.add("Cause", wire.Line(strings.TrimSuffix(u.Code+": "+u.Detail, ": "), wire.MaxMessage))
		f.add("Proof", u.Proof)
		if u.Installations > 1 {
			f.add("Search", humanize.Count(u.Installations, "installation"))
		}
		lines = append(append(lines, ""), f.lines()...)
		lines = append(append(lines, quoted("Unit log", u.UnitLog)...), quoted("Package manager", u.Output)...)
	}
	return lines
}

func quoted(title, text string) (lines []string) {
	if text = strings.TrimSpace(text); text == "" {
		return nil
	}
	lines = []string{title + ":"}
	for line := range strings.Lines(text) {
		lines = append(lines, "  "+wire.Line(strings.TrimRight(line, "\r\n"), wire.MaxUpdateLog))
	}
	return lines
}

// hostTime formats a sum of host-hours, which can exceed the range of time.Duration.
func hostTime(hours float64) string {
	if hours >= 1000 {
		return humanize.Thousands(hours) + " host-hours"
	}
	return humanize.Rounded(time.Duration(hours * float64(time.Hour)).Round(time.Second))
}

func score(e float64) string {
	switch {
	case e > 1e6:
		return "over 1,000,000"
	case e >= 10:
		return humanize.Thousands(e)
	}
	return fmt.Sprintf("%.1f", e)
}
