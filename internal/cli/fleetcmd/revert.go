package fleetcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/view"
)

// previewWait is how long a revert waits for its preview. A busy server throttles queries, but not commands.
const previewWait = 5 * time.Second

func newRolloutRevert(socket *string) *cobra.Command {
	cmd := &cobra.Command{Use: "revert ROLLOUT", Short: "End a rollout, and take its change back on the hosts", Long: revertHelp, Args: cobra.ExactArgs(1),
		Example: `  afloat rollout revert r1 --dry-run
  afloat rollout revert r1 --reason "see incident 4711"
  afloat rollout revert r1 --package nginx --reason "corrupts uploads"`}
	req := api.ControlRolloutRequest{Verb: api.VerbRevert}
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason to record in the audit log")
	cmd.Flags().StringSliceVar(&req.Packages, "package", nil, "revert and block only the update of this source or binary `package`; repeatable")
	cmd.Flags().BoolVar(&req.Urgent, "urgent", false, "do not wait for a canary, or for a second operator, who confirms it afterwards")
	cmd.Flags().BoolVar(&req.DowngradeData, "downgrade-data", false, "also take a data store back to an earlier series, which may lose its data")
	dryRun := cmd.Flags().Bool("dry-run", false, "show the effect on this rollout's hosts and on other rollouts, and change nothing")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if req.ID = args[0]; cmd.Flags().Changed("package") {
			if req.Verb = api.VerbRevertPackages; len(req.Packages) == 0 { // which must not revert everything
				return errors.New("--package: expected the name of a package")
			}
		}
		client := cmdutil.Dial(*socket)
		previewing, cancel := context.WithTimeout(cmd.Context(), previewWait)
		defer cancel()
		if *dryRun {
			previewing = cmd.Context()
		}
		preview, err := client.PreviewRevert(previewing, req.ID, api.RevertPreviewRequest{Packages: req.Packages})
		if *dryRun && err != nil {
			return err
		} else if *dryRun {
			return output.Print(cmd, preview, func(w io.Writer) error { return writeRevertPreview(w, preview, req.DowngradeData) })
		}
		for _, line := range view.CostLines(preview.Cost, req.DowngradeData) {
			fmt.Fprintln(output.Messages(cmd), line)
		}
		// A revert does not depend on its preview, which older servers lack.
		r, err := client.ControlRollout(cmd.Context(), req)
		if err != nil {
			return err
		}
		if req.Verb == api.VerbRevertPackages {
			err = tellRevertedPackages(cmd, r, req.Packages, preview.Blocks)
		} else {
			err = tellReverted(cmd, r, preview)
		}
		if err != nil || !tookAny(r) && req.Verb == api.VerbRevert {
			return err
		}
		if _, err := io.WriteString(output.Messages(cmd), otherRollouts(preview)); err != nil {
			return err
		}
		return halted(cmd, api.VerbRevert, r)
	}
	return output.AddFlags(cmd)
}

// tellReverted reports a revert and what it blocks. The preview is the zero value if the server gave none.
func tellReverted(cmd *cobra.Command, r api.Rollout, preview api.RevertPreview) error {
	if err := output.Printf(cmd, r, "rollout %s is %s\n", r.ID, r.State); err != nil {
		return err
	}
	var text string
	switch kind, _, _ := strings.Cut(r.Target, " "); {
	case !tookAny(r) && len(preview.Blocks) == 0:
		text = fmt.Sprintf("no host had received change %q, so nothing is reverted or blocked\n", r.Target)
	case view.OnlyRestarts(r):
		text = "a restart cannot be reverted, so this only keeps more hosts from restarting\n"
	case preview.Rollout != "" && len(preview.Blocks) == 0:
	case kind == string(wire.ActionPackages): // the block is on the frozen versions, not on the target
		text = fmt.Sprintf("each of its updates is now blocked until it has a newer version; to keep only the culprit blocked, run \"afloat rollout revert %[1]s --package NAME --reason WHY\"; to roll all out again, run \"afloat unblock %[1]s --reason WHY\"\n", r.ID)
	default:
		n := len(preview.Blocks)
		text = fmt.Sprintf("%s %s now blocked; to unblock, run \"afloat unblock %s --reason WHY\"\n",
			cmp.Or(humanize.List(preview.Blocks, 3, n), fmt.Sprintf("change %q", r.Target)), humanize.Plural(max(n, 1), "is", "are"), r.ID)
	}
	_, err := io.WriteString(output.Messages(cmd), text)
	return err
}

// otherRollouts returns the lines about the other rollouts and hosts that have a reverted version.
func otherRollouts(preview api.RevertPreview) string {
	var b strings.Builder
	for _, other := range preview.Others {
		b.WriteString("warning: " + other.Text + "\n")
		if other.Do != "" {
			b.WriteString("  to revert those hosts too, run: " + other.Do + "\n")
		}
	}
	return b.String()
}

func writeRevertPreview(w io.Writer, preview api.RevertPreview, downgradeData bool) error {
	lines := []string{"dry run: would revert rollout " + preview.Rollout}
	for _, e := range preview.Effects {
		lines = append(lines, fmt.Sprintf("  %s: %s. %s.", e.Now, humanize.Count(e.Hosts, "host"), e.Result))
	}
	lines = slices.Concat(lines, view.CostLines(preview.Cost, downgradeData), preview.Notes)
	for _, warning := range preview.Warnings {
		lines = append(lines, "warning: "+warning)
	}
	_, err := io.WriteString(w, strings.Join(lines, "\n")+"\n"+otherRollouts(preview))
	return err
}
