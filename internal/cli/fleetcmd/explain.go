package fleetcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/cli/needcmd"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/view"
)

func NewExplain() *cobra.Command {
	cmd := &cobra.Command{Use: "explain HOST", Short: "Show a host's state and what it is waiting for",
		Long: `Show a host's current state, its desired state, and the reason for any
difference. "Ends when" names the event or command that ends the wait.

Name the host by its name or its ID.`,
		Example: `  afloat host explain web1`,
		GroupID: "fleet", Args: cobra.ExactArgs(1)}
	socket := cmdutil.ServerFlag(cmd)
	output.AddFlags(cmd)
	explain := func(cmd *cobra.Command, args []string) error {
		e, err := cmdutil.Dial(*socket).ExplainHost(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return output.Printf(cmd, e, "%s", explanation(e, cmdutil.Now()))
	}
	cmd.RunE = explain
	host := &cobra.Command{Use: "host HOST", Short: "Show a host's state and what it is waiting for",
		Example: `  afloat host explain web1`,
		Args:    cobra.ExactArgs(1), RunE: explain}
	cmd.AddCommand(output.AddFlags(host))
	return cmd
}

// maxComplaints is how many of the newest faults of a host's kernel are named.
const maxComplaints = 5

// updates returns what a host reports about its updates, its kernel's faults and its last boot.
func updates(r api.Report) (lines []string) {
	if r.Pending.Kernel != "" {
		lines = append(lines, "kernel "+r.Pending.Kernel+" is installed but not running")
	}
	if len(r.Pending.Reboot) > 0 {
		lines = append(lines, "these updates need a reboot: "+strings.Join(r.Pending.Reboot, ", "))
	}
	if len(r.Pending.Restart) > 0 && r.Services == nil { // otherwise staleLines has them
		lines = append(lines, "these services need a restart after an update: "+strings.Join(r.Pending.Restart, ", "))
	}
	if view.Harmed(r) {
		lines = append(lines, "the kernel has had an oops since it booted; reboot the host before patching it again")
	}
	for _, c := range r.Crashes[max(0, len(r.Crashes)-maxComplaints):] {
		lines = append(lines, fmt.Sprintf("kernel fault (%s): %s", c.Kind, humanize.FirstLine(c.Text)))
	}
	if r.BootS > 0 {
		lines = append(lines, "the last boot took "+humanize.Rounded(r.BootTook()))
	}
	return lines
}

func connection(h api.Host, now time.Time) string {
	switch {
	case h.TimedOut:
		return "removed because it was offline; it returns when its agent reconnects"
	case !h.Revoked.IsZero():
		return "revoked"
	case !h.SharedSince.IsZero():
		return `shared by several machines, which get no orders; run "afloat-agent join" with a join token on each copy, or switch the copies off`
	case h.Seen.IsZero():
		return "never seen"
	case h.Silent:
		return "offline, last seen " + lastSeen(h, now)
	}
	return "online, last seen " + lastSeen(h, now)
}

func explanation(e api.Explanation, now time.Time) string {
	row := hostRow(e.Host, now)
	var f fields
	f.add("Host", fmt.Sprintf("%s (%s)", e.Host.Name, e.Host.ID))
	f.add("Status", connection(e.Host, now))
	if s := e.Host.EphemeralSeconds; s > 0 {
		f.add("Ephemeral", "removed after "+humanize.Duration(time.Duration(s)*time.Second)+" offline")
	}
	if p := e.Host.Pause; p != nil {
		f.add("Paused", fmt.Sprintf("until %s, by %s: %s", humanize.Time(p.Until.Local()), p.By, p.Reason))
	}
	f.add("Labels", row[8])
	f.add("Facts", fleet.Labels(e.Host.Facts).String())
	f.add("Kernel", row[1])
	f.add("Patches", row[2])
	mode := explainMode(row[3], e.Host.Mode, e.Causes)
	f.add("Agent", fmt.Sprintf("mode %s, phase %s", mode, row[4]))
	if r := e.Host.Report; r != nil {
		f.add("Vendor", vendorLines(r.Vendor)...)
		f.add("Reported", updates(*r)...)
		f.add("Restarted", view.LastRestarts(r))
		f.add("Checks", view.SeenLines(r)...)
		f.add("Hints", view.HintLines(r)...)
		if r.Services != nil {
			f.add("Old code", staleLines(e.StaleServices)...)
		}
	}
	f.add("Desired", e.Desired)
	if e.Rollout != "" {
		f.add("Rollout", fmt.Sprintf("%s (this host: %s)", e.Rollout, view.ExplainedPhase(e)))
	}
	addCauses(&f, e)
	addNeeds(&f, e)
	return strings.Join(f.lines(), "\n") + "\n"
}

func staleLines(all []api.StaleService) (lines []string) {
	for _, s := range all {
		lines = append(lines, s.Unit+": "+view.StaleText(s))
	}
	return lines
}

// addNeeds says whether the host is patched, and what happens next to each fix that it lacks.
func addNeeds(f *fields, e api.Explanation) {
	f.add("Patching", strings.TrimSuffix(cmp.Or(string(e.Host.Standing), string(e.Host.Condition))+": "+e.Unknown, ": "))
	var lines []string
	next := func(n api.Need) string {
		if strings.HasPrefix(n.Do, "afloat host explain") {
			return view.NeedAdvice(n)
		}
		return n.Do
	}
	for i, n := range e.Needs {
		lines = append(lines, needcmd.Describe(n))
		if step := next(n); step != "" && (i+1 == len(e.Needs) || next(e.Needs[i+1]) != step) {
			lines = append(lines, "  next: "+step)
		}
	}
	f.add("Missing", lines...)
}

func addCauses(f *fields, e api.Explanation) {
	causes := e.Causes
	for _, text := range e.Reasons[min(len(causes), len(e.Reasons)):] { // older servers send no causes
		causes = append(causes, api.Cause{Text: text})
	}
	if len(causes) == 0 {
		f.add("Reason", "the host waits for nothing")
		return
	}
	f.add("Reason", causes[0].Text)
	f.add("Ends when", causes[0].EndsWhen)
	for _, c := range causes[1:] {
		if reason.Code(c.Code) == reason.RuleUpdateHint && e.Host.Report != nil && len(e.Host.Report.Hints) > 0 { // the field Hints has it
			continue
		}
		// The first cause may already quote the agent.
		if r := e.Host.Report; r == nil || r.Reason == "" || !strings.HasSuffix(c.Text, r.Reason) || !strings.Contains(causes[0].Text, r.Reason) {
			f.add("Note", c.Text)
		}
	}
}

// explainMode adds to a host's mode column why the agent is not in the mode that is set.
func explainMode(column string, set api.Mode, causes []api.Cause) string {
	why := "(the server requests " + string(set) + ", which the agent has not applied)"
	if slices.ContainsFunc(causes, func(c api.Cause) bool { return c.Code == string(reason.Stopped) }) {
		why = "(set to " + string(set) + ", which does not apply during the emergency stop)"
	}
	return strings.Replace(column, "(set to "+string(set)+")", why, 1)
}
