package simcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/view"
)

func NewPlan() *cobra.Command {
	cmd := &cobra.Command{
		Use: "plan POLICY.yaml", Short: "Preview a rollout on your fleet without changing anything", GroupID: "fleet", Args: cobra.ExactArgs(1),
		Long: `Forecast the rollout of a policy on your hosts: its waves, its duration, and the hosts it would skip.
A file is planned as if it started now. The name of a stored policy plans its next run.
Nothing is changed. The forecast assumes that no host fails. Offline hosts count as out of service.
For package updates, it lists the versions that would be frozen, the services that would restart
or keep old code, and the hosts that could not revert.

Exit codes:
  1  the rollout could not start now
  2  the policy's deadline would be missed
  3  a selected host cannot get the target`,
		Example: `  afloat rollout plan ext4.yaml
  afloat rollout plan weekly-security
  afloat rollout plan reboot.yaml --takes 15m -o json`,
	}
	socket := cmdutil.ServerFlag(cmd)
	takes := flags.Duration(cmd.Flags(), "takes", 0, "time per host (default: 1.5s for a live patch; otherwise the 90th percentile of earlier runs on hosts with the same hardware label, or 10m)")
	output.AddJSONFlag(output.AddFlags(cmd), "print the whole forecast as JSON")
	supersede := cmd.Flags().StringSlice("supersede", nil, "plan as if the new rollout replaced this one; can be repeated")
	assumeReady := cmd.Flags().Bool("assume-ready", false, "also forecast for hosts that are offline, lack a bundle, do not support the action, or already have the target")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		source, isStored, err := cmdutil.ReadPolicyOrStored(cmd.Context(), *socket, args[0])
		if err != nil {
			return err
		}
		p, err := policy.Parse(policy.WithWaves(source, func(fleet.Selector) int { return 1 }))
		if err != nil {
			return fmt.Errorf("%s: %w", args[0], err)
		}
		var checked api.PolicyCheck
		switch {
		case !isStored:
			checked, err = cmdutil.Dial(*socket).CheckPolicy(cmd.Context(), api.StartRolloutRequest{Policy: string(source), Supersede: *supersede})
		case len(*supersede) > 0:
			err = errors.New("--supersede applies to a policy file, not to a stored policy")
		default:
			checked, err = cmdutil.Dial(*socket).CheckNextRun(cmd.Context(), args[0])
		}
		if err != nil {
			return fmt.Errorf("%s: %w", args[0], err)
		}
		if checked.Packages != nil {
			source = policy.ForPackageCVE(source)
		}
		stored, err := view.SharedLimits(checked.LimitedBy)
		if err != nil {
			return err
		}
		hosts, err := cmdutil.Dial(*socket).Hosts(cmd.Context(), view.Concerned(p, stored))
		if err != nil {
			return err
		}
		if p, err = view.PolicyToPlan(source, func(s fleet.Selector) int { return view.Selected(s, hosts) }, &checked); err != nil {
			return fmt.Errorf("%s: %w", args[0], err)
		}
		took, err := cmdutil.Dial(*socket).ActionDurations(cmd.Context())
		if err != nil {
			return err
		}
		if *assumeReady && !p.Target.CVE {
			checked.Remedies = nil
		}
		f := view.PlanInput{Policy: p, Hosts: hosts, Check: checked, Takes: *takes, Took: took, From: cmdutil.Now(), Limits: stored}.Plan()
		if view.UsesBundles(p) {
			catalog, err := cmdutil.Dial(*socket).Bundles(cmd.Context())
			if err != nil {
				return err
			}
			f.Untested = view.Untested(p, hosts, catalog)
		}
		return cmp.Or(output.Print(cmd, f, func(w io.Writer) error { return printPlan(w, p, f) }), planVerdict(f))
	}
	return cmd
}

func printPlan(w io.Writer, p *policy.Policy, f view.Plan) error {
	printRun(w, p, f)
	waits := f.ErrorBudget != nil && f.ErrorBudget.Waiting
	if waits {
		fmt.Fprintf(w, "warning: %s\nThey start by themselves when the budget allows it; the times below count from then.\n", f.ErrorBudget.Reason)
	}
	if len(f.Times) == 0 { // a schedule of empty waves would look like a rollout that takes no time
		fmt.Fprintf(w, "change %q on %s\n", p.Target, humanize.Count(f.Hosts, "host"))
		printStandstill(w, f)
	} else if err := printForecast(w, p, f.Foreseen); err != nil {
		return err
	}
	if f.Assumed > 0 {
		fmt.Fprintf(w, "the times assume %s per host, because none has been measured yet (--takes)\n", humanize.Duration(f.Assumed))
	}
	for _, line := range f.PackageLines() {
		fmt.Fprintln(w, line)
	}
	printChanges(w, f)
	for _, row := range f.ServiceRows() {
		fmt.Fprintln(w, row)
	}
	if f.Already > 0 {
		fmt.Fprintf(w, "nothing to do on %s\n", humanize.Count(f.Already, "host"))
	}
	if then := p.Debt.String(); then != "" {
		fmt.Fprintln(w, then)
	}
	for _, g := range f.Reboots {
		fmt.Fprintf(w, "if rebooted: %s: %s\n", humanize.List(g.Hosts, 3, len(g.Hosts)), g.Text)
	}
	if f.LateReboots != "" {
		fmt.Fprintln(w, "warning:", f.LateReboots)
	}
	for _, u := range f.Unbound {
		fmt.Fprintln(w, "warning:", u)
	}
	if b := f.ErrorBudget; b != nil && !waits {
		fmt.Fprintln(w, b.Reason)
	}
	for _, h := range f.Hot {
		if f.Refused != nil && !f.Against.Late() && strings.HasSuffix(h, f.Refused.Error) {
			continue // planVerdict prints it as the error
		}
		if !waits || !strings.HasSuffix(h, f.ErrorBudget.Reason) {
			fmt.Fprintln(w, h)
		}
	}
	for _, u := range f.Untested {
		fmt.Fprintln(w, "warning:", u)
	}
	printGroups(w, "warning", f.MayReject)
	printGroups(w, "fallback", f.Fallback)
	printGroups(w, "skipped", f.Rest)
	printAgainst(w, f.Against)
	return nil
}

// printRun says when a stored policy runs next, and what the forecast assumes.
func printRun(w io.Writer, p *policy.Policy, f view.Plan) {
	if f.Run == nil {
		if !p.Schedule.Once() {
			fmt.Fprintf(w, "planned as if it started now; once the policy is applied, \"afloat rollout plan %s\" shows its next run\n", p.Name)
		}
		return
	}
	when := func(t time.Time) string { return t.Local().Format("Mon ") + humanize.Time(t.Local()) }
	line := "next run of " + p.Name + ": " + when(f.Run.At)
	if f.Starts.After(f.Run.At) {
		line += ", first host " + when(f.Starts)
	}
	if !f.Ends.IsZero() {
		line += ", ends " + when(f.Ends)
	}
	fmt.Fprintln(w, line)
	for _, note := range f.Run.Notes {
		fmt.Fprintln(w, "note:", note)
	}
}

// printChanges says which hosts get what.
func printChanges(w io.Writer, f view.Plan) {
	const maxGroups = 10
	if f.Packages == nil && f.Run == nil {
		return
	}
	for i, g := range f.Changes {
		if i == maxGroups {
			fmt.Fprintf(w, "changes: %s of hosts; -o json lists all\n", humanize.Count(len(f.Changes)-i, "more group"))
			break
		}
		updates := strings.Split(g.Why, ", ")
		fmt.Fprintf(w, "changes: %s: %s\n", humanize.List(g.Hosts, 3, len(g.Hosts)), humanize.List(updates, 5, len(updates)))
	}
}

// printStandstill explains a forecast in which no host starts.
func printStandstill(w io.Writer, f view.Plan) {
	if f.Stuck == "" {
		fmt.Fprintln(w, "no host would be changed")
		return
	}
	fmt.Fprintln(w, standstill(f))
	if n := offlineInTheWay(f); n > 0 {
		fmt.Fprintf(w, "%s %s as out of service\n", humanize.Count(n, "offline host"), humanize.Plural(n, "counts", "count"))
	}
}

// offlineInTheWay returns the number of selected offline hosts, if a budget is what keeps the others waiting.
func offlineInTheWay(f view.Plan) (n int) {
	skipped := f.Rest
	if f.Against != nil && f.Packages == nil {
		skipped = f.Against.Remedies
	}
	for _, g := range skipped {
		if g.Code == reason.HostOffline && f.StuckCode == reason.BudgetFull {
			n += len(g.Hosts)
		}
	}
	return n
}

func standstill(f view.Plan) string {
	if f.Left == 1 {
		return "the host cannot start: " + f.Stuck
	}
	return fmt.Sprintf("none of the %s can start: %s", humanize.Count(f.Left, "host"), f.Stuck)
}

func printGroups(w io.Writer, label string, groups []view.Left) {
	for _, g := range groups {
		fmt.Fprintf(w, "%s: %s: %s\n", label, humanize.List(g.Hosts, 3, len(g.Hosts)), g.Why)
	}
}

// printAgainst says which hosts get what against a CVE, and by when.
func printAgainst(w io.Writer, a *view.Against) {
	if a == nil {
		return
	}
	for _, r := range a.Remedies {
		fmt.Fprintf(w, "%s: %s\n", humanize.List(r.Hosts, 3, len(r.Hosts)), r.Why)
	}
	fmt.Fprintln(w, a.Verdict())
}

// planVerdict returns the error, with its exit code, for a plan that is known to fall short.
func planVerdict(f view.Plan) error {
	switch short := f.Shortfall(); {
	case f.Against.Late():
		return cmdutil.WithExitCode(cmdutil.ExitRefused, errors.New("the deadline would be missed"))
	case f.Refused != nil && f.Refused.Hint != "":
		return cmdutil.WithHint(errors.New(f.Refused.Error), "%s", f.Refused.Hint)
	case f.Refused != nil:
		return errors.New(f.Refused.Error)
	case f.Stuck != "" && len(f.Times) == 0:
		hint := "change that limit in the policy"
		if f.StuckCode == reason.RolloutStalled {
			hint = "repair the hosts of that wave, or change its selector"
		} else if offlineInTheWay(f) > 0 {
			hint = `raise that limit in the policy, bring the offline hosts back, or remove them with "afloat host revoke"`
		}
		return cmdutil.WithExitCode(cmdutil.ExitShort, cmdutil.WithHint(errors.New("the rollout would wait, because no host can start"), "%s", hint))
	case short != "":
		return cmdutil.WithExitCode(cmdutil.ExitShort, cmdutil.WithHint(fmt.Errorf("the rollout would be incomplete: %s", short),
			`run "afloat host explain HOST" for details, or exclude these hosts with "select" in the policy`))
	case f.LateReboots != "":
		return cmdutil.WithExitCode(cmdutil.ExitRefused, cmdutil.WithHint(errors.New("the deadline for reboots would be missed"), "raise debt.reboot, or shorten the freeze"))
	}
	return nil
}
