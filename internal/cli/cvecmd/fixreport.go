package cvecmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/buildcmd"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/cve"
)

// reportFixes prints the result for each CVE, and ends with the next steps for those that could
// not be fixed. It returns a refusal if some kernels, listed in without, got no live patch.
func reportFixes(cmd *cobra.Command, all []fixed, without []string) error {
	results := map[string]string{"live": "live patched", "reboot": "needs reboot"}
	t := cmdutil.Table{Head: []string{"CVE", "KERNEL", "RESULT", "COMMIT", "REASON"}}
	count := map[string]int{}
	var advice []cve.Advice
	for _, x := range all {
		count[x.State]++
		if x.Next != nil {
			advice = append(advice, *x.Next)
		}
		if result, listed := results[x.State]; listed {
			t.Add(string(x.ID), x.Kernel, result, x.origin(), x.remark())
		}
	}
	text := cmd.OutOrStdout()
	if output.Structured(cmd) {
		text = io.Discard
	}
	listSkipped(text, all, string(cve.NotLoaded), "in unloaded modules that only root can load")
	listSkipped(text, all, "not-asked", "with a score below 7.0 (pass --all to include them)")
	listSkipped(text, all, "no-commit", "with no commit found")
	if err := cmdutil.Write(cmd, all, t); err != nil {
		return err
	}
	fmt.Fprintf(text, "\nlive patched: %d, needs reboot: %d, no commit found: %d, module not loaded: %d, not compiled: %d, low score: %d\n",
		count["live"], count["reboot"], count["no-commit"], count[string(cve.NotLoaded)], count[string(cve.NotCompiled)], count["not-asked"])
	steps := buildcmd.NextSteps(advice)
	if len(without) > 0 {
		err := cmdutil.WithHint(fmt.Errorf("no live patch was built for %s", strings.Join(without, ", ")), "fetch newer commits, or pass your own backports with --adapted")
		return cmdutil.WithExitCode(cmdutil.ExitRefused, buildcmd.WithNextSteps(err, steps))
	}
	buildcmd.PrintNextSteps(text, steps)
	return nil
}

// listSkipped names the CVEs of a state for which no fix was tried. The list can be long, so it precedes the table.
func listSkipped(w io.Writer, all []fixed, state, why string) {
	var ids []string
	for _, x := range all {
		if x.State == state {
			ids = append(ids, string(x.ID))
		}
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	if len(ids) > 0 {
		fmt.Fprintf(w, "skipped %s %s: %s\n\n", humanize.Count(len(ids), "CVE"), why, strings.Join(ids, " "))
	}
}

// origin returns the abbreviated hash of the fix, or the name of its file.
func (x fixed) origin() string {
	if strings.Trim(x.Commit, "0123456789abcdef") != "" {
		return x.Commit
	}
	return fmt.Sprintf("%.12s", x.Commit)
}

func (x fixed) remark() string {
	why := buildcmd.Describe(x.Why)
	if x.State != "live" || len(x.Warnings) == 0 {
		return why
	}
	return strings.TrimSuffix("review before the rollout: "+strings.Join(x.Warnings, "; ")+"; "+why, "; ")
}
