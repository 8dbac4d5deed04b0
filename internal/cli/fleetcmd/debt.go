package fleetcmd

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

func NewDebt() *cobra.Command {
	cmd := &cobra.Command{
		Use: "debt", Short: "List the live-patched hosts that still need a reboot",
		Long: `List the hosts that run live patches and have yet to boot a fixed kernel. This is
their reboot debt.

  SINCE      the first live patch since the host booted
  DUE        the deadline from the policy's debt key. OVERDUE means that it has
             passed, and LATE that the forecast misses it; the cause is printed
             below the table
  PROVEN     whether a rollout has booted this kernel on this class of hardware
  CVES LEFT  CVEs that only a reboot can fix. Without a debt key they are due
             after 30 days, but afloat schedules no reboot`,
		Example: `  afloat host debt`,
		GroupID: "fleet", Args: cobra.NoArgs,
	}
	socket := cmdutil.ServerFlag(cmd)
	output.AddWideFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		debts, err := cmdutil.Dial(*socket).RebootDebts(cmd.Context())
		if err != nil {
			return err
		}
		t := cmdutil.Table{Head: []string{"NAME", "KERNEL", "HARDWARE", "SINCE", "PATCHES", "DUE", "PROVEN", "CVES LEFT", "ID"}, Rare: []string{"ID"}}
		for _, d := range debts {
			t.Add(d.Name, d.Kernel, d.Hardware, humanize.Time(d.Since.Local()), fmt.Sprint(d.Patches), due(d, cmdutil.Now()), fmt.Sprint(d.Proven), humanize.List(d.CVEs, 2, len(d.CVEs)), string(d.Host))
		}
		if err := cmdutil.Write(cmd, debts, t); err != nil || output.Structured(cmd) {
			return err
		}
		for _, line := range outlooks(debts) {
			fmt.Fprintln(cmd.OutOrStdout(), line)
		}
		return nil
	}
	return cmd
}

// outlooks are why hosts will miss their deadline, a line for each rollout.
func outlooks(debts []api.RebootDebt) (out []string) {
	for _, d := range debts {
		if d.Outlook == "" {
			continue
		}
		if line := fmt.Sprintf("rollout %s: %s", d.Rollout, d.Outlook); !slices.Contains(out, line) {
			out = append(out, line)
		}
	}
	return out
}

func due(d api.RebootDebt, now time.Time) string {
	switch {
	case d.Due.IsZero():
		return "-"
	case now.After(d.Due):
		return humanize.Time(d.Due.In(now.Location())) + " OVERDUE"
	case d.Late:
		return humanize.Time(d.Due.In(now.Location())) + " LATE"
	}
	return humanize.Time(d.Due.In(now.Location()))
}
