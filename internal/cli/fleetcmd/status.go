package fleetcmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

func NewStatus() *cobra.Command {
	cmd := &cobra.Command{Use: "status", Short: "Show what needs attention, and the active rollouts",
		Long: `Show what needs attention: one item for each cause, with the command to run next.
Then show the fixes that no policy applies, how many hosts are fine, scheduled,
need you or are unknown, the active rollouts and reverts, and the servers.

Lines fit 120 columns. -o wide does not wrap them, and names every fix that no policy covers.

The exit code is 2 if something needs attention, and 0 otherwise. A fix that
hosts lack needs attention if it is stuck or past its deadline, or if its CVE
is known to be exploited and nothing is applying it. Accepted fixes are only
counted, like updates that a policy or the host excludes. A hint is shown, but
changes the exit code only while it holds a rollout.`,
		Example: `  afloat status
  afloat status -o json`,
		GroupID: "fleet", Args: cobra.NoArgs}
	socket := cmdutil.ServerFlag(cmd)
	output.AddWideFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		n, err := overviewWithin(cmd.Context(), cmdutil.Dial(*socket), statusLimit)
		if err != nil {
			return err
		}
		if output.Structured(cmd) {
			return output.Document(cmd, n)
		}
		printStatus(cmd.OutOrStdout(), n, output.Of(cmd).String() == output.Wide)
		return cmdutil.NeedsAttention(len(slices.DeleteFunc(slices.Clone(itemsOf(n)), onlyHints)))
	}
	return cmd
}

// statusLimit is how long the server may take.
const statusLimit = 5 * time.Minute

// overviewWithin gives up on a frozen server, whose socket accepts connections and never answers.
func overviewWithin(ctx context.Context, c *api.Client, limit time.Duration) (api.Overview, error) {
	asking, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	n, err := c.Overview(asking)
	if err != nil && ctx.Err() == nil && asking.Err() != nil {
		err = cmdutil.WithHint(fmt.Errorf("the server did not answer within %s", humanize.Duration(limit)), `run "afloat server doctor" on its machine`)
	}
	return n, err
}
