package fleetcmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

func newPolicyStop() *cobra.Command {
	cmd := &cobra.Command{Use: "stop POLICY", Short: "Abort the rollouts of a policy",
		Long: `Abort every rollout of a policy that may still change hosts: those under way, and
complete ones that serve hosts which join or return later. Hosts keep the changes
that they have. This also works after the policy was deleted.

The policy itself keeps its schedule. To stop new rollouts, suspend it.`,
		Example: "  afloat policy stop weekly-security --reason \"change freeze\"", Args: cobra.ExactArgs(1)}
	socket := cmdutil.ServerFlag(cmd)
	why := cmd.Flags().String("reason", "", "reason to record in the audit log")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		stopped, err := cmdutil.Dial(*socket).StopPolicyRollouts(cmd.Context(), args[0], *why)
		if err != nil {
			return err
		}
		return output.Printf(cmd, stopped, "%s\n", stoppedText(args[0], stopped.Rollouts))
	}
	return output.AddFlags(cmd)
}

func stoppedText(name string, stopped []api.PolicyRollout) string {
	if len(stopped) == 0 {
		return "policy " + name + " has no rollout to stop"
	}
	return "aborted " + rolloutIDs(stopped) + "; hosts keep the changes that they have"
}

func rolloutIDs(all []api.PolicyRollout) string {
	ids := make([]string, len(all))
	for i, r := range all {
		ids[i] = r.ID
	}
	return humanize.Plural(len(ids), "rollout ", "rollouts ") + humanize.List(ids, 10, len(ids))
}

// rolloutLines says what a policy's rollouts go on doing.
func rolloutLines(all []api.PolicyRollout) (lines []string) {
	var complete []api.PolicyRollout
	for _, r := range all {
		if r.Phase == "complete" {
			complete = append(complete, r)
		} else {
			lines = append(lines, fmt.Sprintf("rollout %s is %s, with the settings that it started with and the limits of all stored policies", r.ID, unfinishedState(r)))
		}
	}
	if n := len(complete); n > 0 {
		lines = append(lines, fmt.Sprintf("%s %s finished, but still %s hosts that join or return", rolloutIDs(complete), humanize.Plural(n, "has", "have"), humanize.Plural(n, "changes", "change")))
	}
	return lines
}

func unfinishedState(r api.PolicyRollout) string {
	if r.State == api.RolloutHeld {
		return string(r.State)
	}
	return r.Phase
}

// unaffectedText follows a change of a policy that leaves its rollouts as they are.
func unaffectedText(name string, all []api.PolicyRollout) string {
	if len(all) == 0 {
		return ""
	}
	return fmt.Sprintf("  %s\n  to abort %s, run \"afloat policy stop %s\"\n", strings.Join(rolloutLines(all), "\n  "), humanize.Plural(len(all), "it", "them"), name)
}
