package agentcmd

import (
	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent"
)

func (c *commands) watchdog() *cobra.Command {
	return &cobra.Command{
		Use:   "watchdog",
		Short: "Revert a new agent package that does not start or connect",
		Long: `Revert a new agent package that does not start or connect. The agent runs a copy of
itself with this command, as afloat-agent-watchdog.service, while it updates its own package.`,
		Example: `  afloat-agent watchdog`,
		Hidden:  true,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c.loadOrWarn(cmd)
			o, err := c.options(cmd)
			if err != nil {
				return err
			}
			return agent.RunWatchdog(cmd.Context(), o)
		},
	}
}
