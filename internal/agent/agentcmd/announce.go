package agentcmd

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/agent/hints"
	"github.com/afloat-project/afloat/internal/agent/notice"
	"github.com/afloat-project/afloat/internal/base/humanize"
)

// notices returns where the results of updates go.
func (c *commands) notices() notice.Host {
	s := c.settings
	return notice.Host{Root: "/", Name: s.Hostname(), Metrics: s.Metrics, Mail: s.Standalone.Mail, MailOn: s.Standalone.MailOn}
}

// ownsHost reports whether this command is the host's updater. That of another user is not, and neither
// is one with another state directory, unless the host's timer has started it.
func (c *commands) ownsHost() bool {
	primary := c.folder.State == agent.DefaultState || startedByTimer()
	return primary && os.Geteuid() == 0
}

func (c *commands) drift(ctx context.Context) []string {
	if !c.ownsHost() {
		return nil
	}
	return thisMachine.Drift(ctx, c.settings.Standalone)
}

// noticeOf describes a run. A reboot or an undo keeps what the last full run has found, which may be nil.
func noticeOf(run, lastFull *alone.Run) notice.Run {
	n := notice.Run{Failed: run.Outcome.ExitCode() != 0, Changed: run.Changed(), Summary: run.Summary(), Details: run.Details() + run.NextSteps(),
		Blocked: len(run.Blocked) + len(run.Skipped), RebootDue: len(run.RebootFor) > 0, Warnings: len(run.Warnings), NewHint: run.NewHint}
	if len(run.Hints) > 0 {
		h := run.Hints[0]
		n.Hints, n.Hint = len(run.Hints), fmt.Sprintf("%s\nSuspected: %s. To undo the likeliest, run: sudo %s", h.Public(), h.Suspected(), hints.Likeliest(h))
	}
	if lastFull != nil && lastFull.ID != run.ID {
		earlier := noticeOf(lastFull, nil)
		n.Unresolved, n.Blocked, n.Warnings = earlier.Failed, n.Blocked+earlier.Blocked, earlier.Warnings
	}
	return n
}

const overdueAfter = 6 * time.Hour

// reportOverdue announces a failure unless stop is called within a limit. The package manager is never
// interrupted, so a script that hangs keeps the unit active, and the timer starts no further run.
func reportOverdue(limit time.Duration, announce func(notice.Run)) (stop func() bool) {
	return time.AfterFunc(limit, func() {
		announce(notice.Run{Failed: true, Summary: "the update has not ended after " + humanize.Duration(limit) + ", and no other can start",
			Details: `A package's script may hang. To find it, run "systemctl status 'afloat-*'".`})
	}).Stop
}

// announce publishes the result of an update that no server has ordered.
func (c *commands) announce(cmd *cobra.Command, r notice.Run) {
	if !c.ownsHost() {
		return
	}
	var err error
	if agent.Joined(c.folder) { // no rollout would ever clear a login message or a gauge
		err = c.notices().SendMail(cmd.Context(), r)
	} else {
		err = c.notices().Announce(cmd.Context(), r, time.Now())
	}
	if err != nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: cannot report the result:", err)
	}
}

func startedByTimer() bool { return os.Getenv("AFLOAT_STANDALONE") != "" }
