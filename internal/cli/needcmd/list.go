package needcmd

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func newList(socket *string) *cobra.Command {
	var q api.NeedQuery
	cmd := &cobra.Command{Use: "list [SUBJECT]", Short: "List the fixes that hosts lack, each with its state and cause",
		Long: `List the fixes that hosts lack, the greatest risk first. SUBJECT is a source
package, a CVE, the name of a live patch, "reboot" or "restart". With a subject,
--state, --kind or --overdue, each entry also shows its hosts and the command to
run next.

Each missing fix has one of these states, with the value for --state in brackets:

  scheduled    a policy will install it [scheduled]
  in progress  a rollout is installing it [in-progress]
  stuck        it cannot go on without you [blocked]
  not covered  no policy or rollout will install it [uncovered]
  accepted     an operator has accepted it, or it is excluded [accepted]`,
		Example: `  afloat need list
  afloat need list --state blocked --select env=prod
  afloat need list CVE-2024-1086`,
		Args: cobra.MaximumNArgs(1)}
	cmd.Flags().StringVar(&q.Select, "select", "", "only the hosts that match this `selector`")
	cmd.Flags().Var((*cmdutil.NeedState)(&q.State), "state", "only the fixes in this `state`: scheduled, in-progress, blocked (stuck), uncovered or accepted")
	cmd.Flags().StringVar((*string)(&q.Kind), "kind", "", "only the fixes of this `kind`: update, live-patch, reboot or restart")
	cmd.Flags().BoolVar(&q.Overdue, "overdue", false, "only the fixes that are past their deadline")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		q.Subject = strings.Join(args, "")
		r, err := cmdutil.Dial(*socket).Needs(cmd.Context(), q)
		if err != nil {
			return err
		}
		if len(r.Needs) == 0 && q.Subject != "" {
			warnOfSubject(cmd, cmdutil.Dial(*socket), q)
		}
		if output.Structured(cmd) {
			return output.Document(cmd, r)
		}
		out := cmd.OutOrStdout()
		switch {
		case len(r.Needs) == 0:
			fmt.Fprintln(out, "no such missing fixes")
		case q != api.NeedQuery{Select: q.Select}:
			printEntries(out, r.Needs)
		default:
			if err := table(r.Needs).Write(out); err != nil {
				return err
			}
		}
		if r.Omitted > 0 {
			fmt.Fprintf(out, "%d more entries are omitted; use --select or --state\n", r.Omitted)
		}
		PrintSummary(out, r.Summary)
		return nil
	}
	return output.AddFlags(cmd)
}

func table(all []api.Need) cmdutil.Table {
	t := cmdutil.Table{Head: []string{"FIX", "KIND", "SEVERITY", "HOSTS", "AGE", "STATE", "DETAIL"}}
	for _, n := range all {
		t.Add(n.Subject, string(n.Kind), cmp.Or(severity(n), "-"), strconv.Itoa(n.Hosts.Count), cmdutil.Age(n.Since, cmdutil.Now()), state(n), n.Detail)
	}
	return t
}

func printEntries(out io.Writer, all []api.Need) {
	for _, n := range all {
		hosts := humanize.List(n.Hosts.Names, len(n.Hosts.Names), n.Hosts.Count)
		fmt.Fprintf(out, "%s\n  hosts: %s\n  next: %s\n", wire.Line(Describe(n), wire.MaxMessage), wire.Line(hosts, wire.MaxMessage), wire.Line(n.Do, wire.MaxMessage))
	}
}

// Describe returns a need in one line.
func Describe(n api.Need) string {
	about := string(n.Kind)
	if n.Severity != "" {
		about += ", " + severity(n)
	}
	if n.Listener != "" {
		about += ", loaded by the listening " + n.Listener
	}
	if !n.Since.IsZero() {
		about += ", for " + cmdutil.Age(n.Since, cmdutil.Now())
	}
	return fmt.Sprintf("%s (%s): %s: %s", strings.TrimSpace(n.Subject+" "+n.Version), about, state(n), n.Detail)
}

func severity(n api.Need) string {
	if n.Exploited {
		return "exploited"
	}
	return n.Severity
}

func state(n api.Need) string {
	text := n.Label()
	if n.Code != "" {
		text += " (" + n.Code + ")"
	}
	if n.Overdue {
		text += ", overdue"
	}
	return text
}

// PrintSummary prints the hosts by standing, and the needs by state.
func PrintSummary(out io.Writer, sum api.NeedSummary) {
	if sum.UpToDate+sum.InNeed+sum.Unknown == 0 { // also the answer of an older server
		return
	}
	line := fmt.Sprintf("hosts: %d fine, %d scheduled, %d %s you, %d unknown", sum.Fine, sum.Scheduled, sum.NeedsYou, humanize.Plural(sum.NeedsYou, "needs", "need"), sum.Unknown)
	if sum.Fine+sum.Scheduled+sum.NeedsYou < sum.UpToDate+sum.InNeed { // the server is too old for standings
		line = fmt.Sprintf("hosts: %d up to date, %d with missing fixes, %d unknown", sum.UpToDate, sum.InNeed, sum.Unknown)
	}
	if sum.Overdue.Count > 0 {
		line += fmt.Sprintf("; %d overdue", sum.Overdue.Count)
	}
	var states []string
	count := func(n int, label string) {
		if n > 0 {
			states = append(states, fmt.Sprint(n, " ", label))
		}
	}
	for _, s := range api.NeedStates() {
		switch {
		case s == api.NeedAccepted:
			count(sum.States[s]-sum.Excluded-sum.Held, s.Label())
		case s == api.NeedBlocked && sum.BlockedFixes > 0:
			count(sum.States[s], fmt.Sprintf("%s (%d %s)", s.Label(), sum.BlockedFixes, humanize.Plural(sum.BlockedFixes, "fix", "fixes")))
		default:
			count(sum.States[s], s.Label())
		}
	}
	count(sum.Excluded, "excluded")
	count(sum.Held, "excluded by the host")
	if len(states) > 0 {
		line += "\nmissing fixes: " + strings.Join(states, ", ")
	}
	fmt.Fprintln(out, line)
}
