package agentcmd

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/notice"
)

// notices returns where the results of updates go.
func (c *commands) notices() notice.Host {
	s := c.settings
	return notice.Host{Root: "/", Name: s.Hostname(), Metrics: s.Metrics, Mail: s.Standalone.Mail, MailOn: s.Standalone.MailOn}
}

// announce publishes the result of an update that no server has ordered. An agent with another state
// directory does not speak for the host, unless the host's timer has started it.
func (c *commands) announce(cmd *cobra.Command, r notice.Run) {
	if c.folder.State != agent.DefaultState && !startedByTimer() {
		return
	}
	if err := c.notices().Announce(cmd.Context(), r, time.Now()); err != nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: cannot report the result:", err)
	}
}

func startedByTimer() bool { return os.Getenv("AFLOAT_STANDALONE") != "" }
