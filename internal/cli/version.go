package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func newVersion() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version", GroupID: "run", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "afloat %s (wire %d)\nprotocol %d\n", cmdutil.Version, wire.Version, wire.Protocol)
			return err
		},
	}
}
