package agentcmd

import (
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/version"
)

// rescue is local for the commands that inspect or undo, which must work when agent.yaml is
// broken. It warns, and continues with the folders that are known and the default limits.
func (c *commands) rescue(cmd *cobra.Command) (*agent.Local, error) {
	l, settingsErr := c.local(cmd)
	if settingsErr == nil {
		return l, nil
	}
	o, err := c.host()
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "warning: %v\nwarning: continuing with default settings and the state in %s\n", settingsErr, c.folder.State)
	o.Folder, o.Version, o.Limits = c.folder, version.String(), converge.DefaultLimits()
	o.Log = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: slog.Level(c.logLevel)}))
	return agent.NewLocal(o), nil
}
