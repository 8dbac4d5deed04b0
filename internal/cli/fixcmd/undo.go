package fixcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/server/view"
)

type undoer struct {
	options
	client *api.Client
	req    api.UndoRequest
	plan   api.UndoPlan
}

// NewUndo returns "afloat undo".
func NewUndo() *cobra.Command {
	cmd := &cobra.Command{Use: "undo NAME", Short: "Undo the last update of a package", Args: cobra.ExactArgs(1),
		Long: `Undo the last update of a package, whichever rollouts installed it in the last
two weeks. Other packages stay. For an earlier update, write NAME=VERSION.

The version is then blocked on those hosts until you run "afloat unblock". A newer
version is installed as usual. With --select, other hosts keep it and keep getting it.
An update that is too old to undo is blocked all the same.

One healthy host of each peer group goes first, and must pass its checks. To stop
the undo, run "afloat rollout pause" or "abort" with --stop-revert.

The command shows the plan, asks, and follows the progress. Repeating it shows
the progress again, and interrupting it does not stop the undo.

Exit codes:
  0  no selected host has the update, or with --dry-run or --no-wait will keep it
  2  it was not confirmed, cannot move, or awaits a second operator
  3  some hosts keep the update
  4  --timeout has passed`,
		Example: `  afloat undo nginx --reason "corrupts uploads"
  afloat undo sudo --select name=web-1 --yes`}
	var u undoer
	u.bind(cmd)
	cmd.Flags().StringVar(&u.req.Select, "select", "", "undo and block the update only on the hosts that match this `selector`")
	cmd.Flags().StringVar(&u.req.Reason, "reason", "", "reason to record in the audit log")
	cmd.Flags().BoolVar(&u.req.Urgent, "urgent", false, "do not wait for a canary, or for a second operator, who confirms it afterwards")
	cmd.Flags().BoolVar(&u.req.DowngradeData, "downgrade-data", false, "also take a data store back to an earlier series, which may lose its data")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		u.client, u.req.Package = cmdutil.Dial(*u.socket), args[0]
		if err := u.check(u.req.Select); err != nil {
			return err
		}
		if u.plan, err = u.client.PlanUndo(cmd.Context(), u.req); err != nil {
			return err
		}
		err = u.run()
		return finish(cmd, u.plan, err)
	}
	return cmd
}

func (u *undoer) run() error {
	u.sayPlan()
	if !u.dryRun && len(u.plan.Steps)+len(u.plan.BlockOnly) > 0 {
		if err := u.start(); err != nil {
			return err
		}
	}
	if u.dryRun || u.noWait || len(u.plan.Steps)+u.plan.Pending.Count == 0 {
		return u.verdict()
	}
	total := u.plan.Total
	err := u.follow(func(ctx context.Context) (string, bool, error) {
		now, err := u.client.PlanUndo(ctx, u.req)
		if err != nil {
			return "", false, err
		}
		u.plan, total = now, max(total, now.Total)
		return fmt.Sprintf("%d of %s undone", total-now.Total, fleet.Count(total)), now.Pending.Count <= now.Waiting, nil
	})
	if err != nil {
		return err
	}
	u.sayLeft("Not undone:", u.plan.Left)
	if u.plan.Waiting > 0 {
		u.sayWarnings(u.plan.Warnings)
	}
	return u.verdict()
}

func (u *undoer) sayPlan() {
	p := u.plan
	if p.Total == 0 {
		u.say("%s: the last update is undone already.", p.Package)
	} else {
		u.say("%s: %s %s the update.", p.Package, fleet.Count(p.Total), humanize.Plural(p.Total, "has", "have"))
	}
	for _, s := range p.Steps {
		u.say("  %s: undo %s of rollout %s", describe(s.Hosts), strings.Join(s.Versions, ", "), s.Rollout)
	}
	if p.Pending.Count > 0 {
		u.say("  %s: the undo is already running", describe(p.Pending))
	}
	u.sayLeft("Cannot be undone now:", p.Left)
	for _, line := range view.CostLines(p.Cost, u.req.DowngradeData) {
		u.say("%s", line)
	}
	if len(p.BlockOnly) > 0 {
		u.say("Blocks %s, so that no other host gets it.", strings.Join(p.BlockOnly, ", "))
	}
	if len(p.Steps) > 0 && (p.Cost == nil || len(p.Cost.Packages) == 0) {
		u.say("Reopens: %s", cmp.Or(humanize.List(p.Reopens, 10, len(p.Reopens)), "no CVE that the server's advisory data names"))
	}
	u.sayWarnings(p.Warnings)
}

func (u *undoer) start() error {
	if err := u.confirm("Undo?"); err != nil {
		return err
	}
	now, err := u.client.PlanUndo(u.cmd.Context(), u.req)
	if err != nil {
		return err
	}
	if other := unconfirmed(u.plan, now); other != "" {
		return exit(cmdutil.ExitAttention, "run the command again, or name the version as NAME=VERSION", "nothing was undone: hosts got %s after the plan was shown", other)
	}
	started, refused := u.client.Undo(u.cmd.Context(), u.req)
	if refused != nil {
		return refused
	}
	u.plan = started
	var sources []string
	for _, version := range started.BlockOnly {
		sources = append(sources, packages.Release(version).Source())
	}
	for _, s := range started.Steps {
		if s.Refused == nil {
			for _, version := range s.Versions {
				sources = append(sources, packages.Release(version).Source())
			}
			continue
		}
		if refused != nil {
			cmdutil.Report(u.cmd.ErrOrStderr(), refused)
		}
		refused = exit(cmdutil.ExitAttention, s.Refused.Hint, "%s: %s", s.Rollout, s.Refused.Error)
	}
	where := "all hosts"
	if started.Select != "" {
		where = "hosts with " + started.Select
	}
	slices.Sort(sources)
	for _, source := range slices.Compact(sources) {
		u.say(`The update is blocked on %s until you run "afloat unblock %s".`, where, source)
	}
	return refused
}

// unconfirmed returns a version that would be undone now, and is not in the plan that was shown, or "".
func unconfirmed(shown, now api.UndoPlan) string {
	for _, step := range now.Steps {
		for _, version := range step.Versions {
			if !slices.ContainsFunc(shown.Steps, func(s api.UndoStep) bool { return slices.Contains(s.Versions, version) }) {
				return version
			}
		}
	}
	return ""
}

func (u *undoer) verdict() error {
	if n := u.plan.Waiting; n > 0 {
		return exit(cmdutil.ExitAttention, "they follow once that is resolved", "the undo cannot move on %s", fleet.Count(n))
	}
	if n := countLeft(u.plan.Left); n > 0 {
		return exit(cmdutil.ExitShort, "", "%s %s the update", fleet.Count(n), humanize.Plural(n, "keeps", "keep"))
	}
	return nil
}
