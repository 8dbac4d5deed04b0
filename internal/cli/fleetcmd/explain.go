package fleetcmd

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/server/apiconv"
)

func NewExplain() *cobra.Command {
	cmd := &cobra.Command{Use: "explain HOST", Short: "Say what a host is, should be, and waits for", GroupID: "fleet", Args: cobra.ExactArgs(1)}
	socket := cmdutil.ServerFlag(cmd)
	output.AddFlags(cmd)
	explain := func(cmd *cobra.Command, args []string) error {
		e, err := cmdutil.Dial(*socket).ExplainHost(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return output.Printf(cmd, e, "%s", explanation(e, time.Now()))
	}
	cmd.RunE = explain
	host := &cobra.Command{Use: "host HOST", Short: "The same", Args: cobra.ExactArgs(1), RunE: explain}
	cmd.AddCommand(output.AddFlags(host))
	return cmd
}

// maxComplaints is how many of the newest faults of a host's kernel are named.
const maxComplaints = 5

// updates is what a host says of its updates, of its kernel's faults and of its last boot.
func updates(r api.Report) (lines []string) {
	if r.Pending.Kernel != "" {
		lines = append(lines, "that kernel "+r.Pending.Kernel+" is installed and does not run")
	}
	if len(r.Pending.Reboot) > 0 {
		lines = append(lines, "that it wants a reboot for "+strings.Join(r.Pending.Reboot, ", "))
	}
	if len(r.Pending.Restart) > 0 {
		lines = append(lines, "that these services run code from before an update: "+strings.Join(r.Pending.Restart, ", "))
	}
	if apiconv.Harmed(r) {
		lines = append(lines, "that its kernel has had a fault since it booted: reboot it before it gets the next patch")
	}
	for _, c := range r.Crashes[max(0, len(r.Crashes)-maxComplaints):] {
		text, _, _ := strings.Cut(c.Text, "\n")
		lines = append(lines, fmt.Sprintf("of its kernel (%s): %s", c.Kind, text))
	}
	if r.BootS > 0 {
		lines = append(lines, "that its last boot took "+r.BootTook().String())
	}
	return lines
}

func explanation(e api.Explanation, now time.Time) string {
	var b strings.Builder
	row := hostRow(e.Host, now)
	fmt.Fprintf(&b, "host %s (%s), labels %s\n", row[0], row[10], row[6])
	fmt.Fprintf(&b, "  is:     kernel %s, live patches %s, mode %s, phase %s, seen %s\n", row[1], row[2], row[3], row[4], row[5])
	if r := e.Host.Report; r != nil {
		for _, line := range updates(*r) {
			fmt.Fprintf(&b, "  it says %s\n", line)
		}
	}
	fmt.Fprintf(&b, "  should: %s (generation %d)\n", e.Desired, e.Generation)
	if e.Rollout != "" {
		fmt.Fprintf(&b, "  rollout %s: %s\n", e.Rollout, apiconv.ExplainedPhase(e))
	}
	for _, r := range e.Reasons {
		fmt.Fprintf(&b, "  because %s\n", r)
	}
	if len(e.Reasons) == 0 {
		fmt.Fprintln(&b, "  nothing holds it")
	}
	return b.String()
}
