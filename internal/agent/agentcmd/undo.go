package agentcmd

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func (c *commands) undo() *cobra.Command {
	var u updateFlags
	var req alone.UndoRequest
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "undo PACKAGE",
		Short: "Restore the previous version of a package that afloat has updated",
		Long: `Restore the version that a package had before afloat last updated it, and block the
newer one on this host. Name a binary or a source package. The other packages of its
source go back too, and so do the updates that were installed with it and need it.

This needs neither the server nor the network. The host is drained, restarted and
checked as for an update, and the exit codes are those of "afloat-agent update".
If the old packages break a host that was healthy, it gets the newer ones again.

The command first names the packages, the services that restart and any data store.
It does not take a data store to an earlier series without --downgrade-data.`,
		Example: `  afloat-agent undo nginx
  afloat-agent undo linux-image-amd64 --reboot`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmp.Or(packages.CheckName(args[0]), c.load(cmd)); err != nil {
				return err
			}
			req.Package, req.Rules = args[0], c.request(cmd, u).Rules
			req.Reboot = u.reboot
			if dryRun {
				return c.previewUndo(cmd, req)
			}
			host, err := c.actingHost(cmd)
			if err != nil {
				return err
			}
			run, err := host.Undo(cmd.Context(), req)
			return c.showRun(cmd, run, err)
		},
	}
	cmd.Flags().BoolVar(&u.reboot, "reboot", false, "reboot if the undo needs it, as that of the running kernel does")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what the undo would do, and change nothing")
	cmd.Flags().BoolVar(&req.DowngradeData, "downgrade-data", false, "also take a data store back to an earlier series, which may lose its data")
	cmd.Flags().BoolVar(&req.Force, "force", false, "keep the old packages even if the health checks fail with them")
	flags.DurationVar(cmd.Flags(), &u.wait, "wait", agent.DefaultWait, waitUsage)
	return output.AddFlags(cmd)
}

func (c *commands) previewUndo(cmd *cobra.Command, req alone.UndoRequest) error {
	host, err := c.aloneHost(cmd)
	if err != nil {
		return err
	}
	p, err := host.PreviewUndo(cmd.Context(), req)
	if err != nil {
		return err
	}
	if refusal := refusalOf(executor.NewRunner(host.Options).RefusedUndoHooks()); refusal != nil {
		warn(cmd, []string{refusal.Error()})
	}
	return output.Printf(cmd, p, "%s\nDry run: nothing was changed.\n", strings.Join(p.Lines(), "\n"))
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
