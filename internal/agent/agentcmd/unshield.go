package agentcmd

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/host/modprobe"
	"github.com/afloat-project/afloat/internal/model/shield"
)

func (c *commands) unshield() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "unshield",
		Short: "Lift all of afloat's blocks of kernel modules now, with or without a server",
		Long: "Lift all of afloat's blocks of kernel modules. They stay off until another rollout orders some.\n" +
			"It works without server, network, daemon and journal. Rules for modprobe that others wrote stay.",
		Args: cobra.NoArgs,
	}
	root := cmd.Flags().String("root", "/", "where the host's file system is mounted, from a rescue system")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var lifted []string
		_, err := modprobe.Host{Root: *root}.Change(c.folder.State, func(r shield.Rules) (shield.Rules, error) {
			lifted = r.Blocked
			return shield.Rules{}, nil
		})
		if err != nil {
			return fmt.Errorf("lift blocks: %w", err)
		}
		doc := struct {
			Lifted []string `json:"lifted"`
		}{output.List(lifted)}
		return output.Printf(cmd, doc, "afloat blocks no module; lifted: %s\n", cmp.Or(strings.Join(lifted, ", "), "none"))
	}
	return output.AddFlags(cmd)
}
