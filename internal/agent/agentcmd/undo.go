package agentcmd

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func (c *commands) undo() *cobra.Command {
	var u updateFlags
	cmd := &cobra.Command{
		Use:   "undo PACKAGE",
		Short: "Restore the previous version of a package that afloat has updated",
		Long: `Restore the version that a package had before afloat last updated it, and block the
newer one on this host. Name a binary or a source package. The other packages of its
source go back too, and so do the updates that were installed with it and need it.

This needs neither the server nor the network. The host is drained, restarted and
checked as for an update, and the exit codes are those of "afloat-agent update".`,
		Example: `  afloat-agent undo nginx
  afloat-agent undo linux-image-amd64 --reboot`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmp.Or(packages.CheckName(args[0]), c.load(cmd)); err != nil {
				return err
			}
			host, err := c.actingHost(cmd)
			if err != nil {
				return err
			}
			rules := c.request(cmd, u).Rules
			rules.Reboot = u.reboot
			run, err := host.Undo(cmd.Context(), args[0], rules)
			return c.showRun(cmd, run, err)
		},
	}
	cmd.Flags().BoolVar(&u.reboot, "reboot", false, "reboot if the undo needs it, as that of the running kernel does")
	flags.DurationVar(cmd.Flags(), &u.wait, "wait", agent.DefaultWait, waitUsage)
	return output.AddFlags(cmd)
}

func (c *commands) unblock() *cobra.Command {
	return output.AddFlags(&cobra.Command{
		Use:   "unblock PACKAGE",
		Short: "Allow a version that failed or was undone on this host",
		Long: `Allow a version that failed in "afloat-agent update", or that "afloat-agent undo" took
back. The next update or rollout installs it again. A server's own blocks stay.`,
		Example: `  afloat-agent unblock nginx`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c.loadOrWarn(cmd)
			removed, err := alone.Unblock(cmd.Context(), c.folder.State, args[0], progressLines(cmd))
			if err != nil {
				return err
			}
			var names []string
			for _, b := range removed {
				names = append(names, b.String())
			}
			return output.Printf(cmd, output.Change{Kind: "package", Name: args[0], Result: "unblocked"}, "Unblocked %s. The next update tries it again.\n", strings.Join(names, ", "))
		},
	})
}
