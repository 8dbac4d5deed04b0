package agentcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/takeover"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/model/standalone"
)

// otherUpdater returns the updater that still runs on a host without a takeover, or "".
func (c *commands) otherUpdater(cmd *cobra.Command) string {
	if !c.ownsHost() || thisMachine.TakenOver() {
		return ""
	}
	return thisMachine.ActiveUpdater(cmd.Context())
}

// loadForUpdate reads the settings, and adds the other updater's exclusions. Otherwise a first
// update would install what the administrator has always kept back, such as a database.
func (c *commands) loadForUpdate(cmd *cobra.Command) error {
	if err := c.load(cmd); err != nil || c.otherUpdater(cmd) == "" {
		return err
	}
	plan, err := thisMachine.InspectUpdater(cmd.Context())
	if err == nil {
		err = addExclusions(cmd.ErrOrStderr(), &c.settings.Standalone.Exclusions, plan)
	}
	if err != nil {
		return problem.WithHint(fmt.Errorf("cannot apply the other updater's exclusions: %w", err),
			"correct that setting, or turn that updater off and set exclude-packages in agent.yaml")
	}
	return nil
}

// addExclusions never allows a package that was excluded before.
func addExclusions(w io.Writer, to *standalone.Exclusions, plan *takeover.Plan) error {
	if len(plan.LostExclusions) > 0 {
		return fmt.Errorf("%s: %s", plan.Updater, plan.LostExclusions[0])
	}
	for _, setting := range plan.Blockers {
		fmt.Fprintf(w, "warning: ignoring a setting of %s: %s\n", plan.Updater, setting)
	}
	if len(plan.Exclude)+len(plan.Only) > 0 {
		fmt.Fprintf(w, "The exclusions of %s apply.\n", plan.Updater)
	}
	if err := addPatterns(&to.Exclude, plan.Exclude); err != nil || len(to.Only) > 0 {
		return err
	}
	return addPatterns(&to.Only, plan.Only)
}

func addPatterns(to *standalone.Patterns, texts []string) error {
	for _, text := range texts {
		p, err := standalone.ParsePattern(text)
		if err != nil {
			return err
		}
		*to = append(*to, p)
	}
	return nil
}

// warnOfIgnoredBlocks warns if another updater can install a version that afloat has taken back.
func (c *commands) warnOfIgnoredBlocks(cmd *cobra.Command) {
	other, flag := c.otherUpdater(cmd), "--standalone"
	if other == "" {
		return
	}
	if agent.Joined(c.folder) {
		flag = "--takeover"
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s is still on, and its next run may install the blocked versions; to replace it, run \"afloat-agent install %s\"\n", other, flag)
}

// describeTimer returns when a host without a server updates itself, or "" for any other host.
func (c *commands) describeTimer() string {
	switch {
	case !c.ownsHost() || agent.Joined(c.folder):
		return ""
	case thisMachine.HasTimers():
		return describeSchedule(c.settings.Standalone)
	}
	return `none; to update on a timer, run "afloat-agent install --standalone"`
}
