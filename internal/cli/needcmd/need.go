// Package needcmd has the commands about the fixes that hosts lack.
package needcmd

import (
	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

// NewNeed returns "afloat need".
func NewNeed() *cobra.Command {
	cmd := &cobra.Command{
		Use: "need", Short: "Manage the fixes that hosts lack",
		Long: `Manage the fixes that hosts lack.

A missing fix is an update, a live patch, a reboot or a restart that a host lacks.`,
		Example: "  afloat need list",
	}
	socket := cmdutil.ServerFlag(cmd)
	cmd.AddCommand(newList(socket), newAccept(socket), newAccepted(socket), newWithdraw(socket))
	return cmd
}
