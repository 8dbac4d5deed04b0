package agentcmd

import (
	"github.com/spf13/cobra"
)

// warnOfIdleSettings names the loaded settings that match nothing on this host.
func (c *commands) warnOfIdleSettings(cmd *cobra.Command) {
	rules, _ := c.settings.Restarts() // loading has reported a broken file
	if own := c.settings.Standalone; rules.IsZero() && len(own.Only)+len(own.Origins) == 0 {
		return
	}
	if o, err := c.options(cmd); err == nil { // the command reports a host that it cannot open
		warn(cmd, o.IdleSettings(cmd.Context()))
	}
}
