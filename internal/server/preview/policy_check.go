package preview

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/view"
)

// policyCheck is a start that was read, and is being examined.
type policyCheck struct {
	view.Fleet
	start  state.Command
	target error // why no host could get the target now
	out    *api.PolicyCheck
	limits []*policy.Limits // set by findLimits
	// freezeWaits are the warnings for a start at this moment. findLimits sets them.
	freezeWaits []string
}

// examine collects the warnings. It fails if the policy's target or hosts do not exist, and once ctx ends.
func (c *policyCheck) examine(ctx context.Context, shard plan.Name) error {
	if err := command.ResolveCVE(c.State, c.Inventory, &c.start); err != nil {
		return err
	}
	s, v, p, out := c.State, c.Inventory, c.start.Parsed, c.out
	for _, pass := range []func() []string{
		func() []string { return explain.Unfixes(s, v, p) },
		func() []string { return explain.Hot(v, p) },
		func() []string { return p.CommonWarnings(c.Now.Add(v.Basis(c.Now).Calendar.Ahead)) },
		func() []string { return command.SelectorWarnings(s, v, p) },
		func() []string { return command.FallbackWarnings(s, v, p) },
		func() []string { return tally.AlreadyApplied(s, v, p) },
		func() []string { return explain.WaveNotes(s, v, p, c.Now) },
		func() []string { return explain.PatchSetNotes(s, v, p, c.Now) },
		func() []string { return explain.VendorNotes(s, v, p, c.Now) },
		func() []string { return explain.FeedNotes(s, v, p, c.Now) },
		func() []string { return explain.PassedExclusions(s, v, p, c.Now) },
		func() (warnings []string) { out.Packages, warnings = view.Packages(s, v, p, c.Now); return warnings },
		func() []string {
			services, warnings := explain.Services(s, v, p, c.Now)
			out.Restarts = view.Services(services)
			return warnings
		},
		func() []string {
			groups, warnings := explain.BootGroups(s, v, p, c.Now)
			out.Reboots = view.PlannedReboots(groups)
			return warnings
		},
	} {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		out.Hot = append(out.Hot, pass()...)
	}
	if c.target = command.CheckTarget(s.Within(p.Select), v, p.Target); c.target != nil {
		out.Hot = append(out.Hot, command.AsThingsAre+c.target.Error())
	}
	if shard != "" {
		out.Hot = append(out.Hot, "this plan covers only the hosts of shard "+string(shard)+"; the rollout's budgets will count the hosts of all shards")
	}
	if shard != "" && p.Target.Action == policy.Packages {
		out.Hot = append(out.Hot, "apply this policy in each shard, with the same name and target, so that the shards share its versions and canaries")
		if why := v.Board.Incompatible(c.Now); why != "" {
			out.Hot = append(out.Hot, "warning: "+why)
		}
	}
	return cmp.Or(command.Check(s, v, c.start), context.Cause(ctx))
}

// findLimits adds the stored limits that protect the policy's hosts. replaces is set if the policy
// takes the place of a stored one of its name.
func (c *policyCheck) findLimits(replaces bool) {
	neighbours := explain.Neighbours(c.State, c.Inventory, c.start.Parsed, replaces)
	c.out.Hot = append(c.out.Hot, explain.LimitNotes(c.start.Parsed, neighbours, c.Inventory.Wall(c.Now))...)
	c.out.Hot = append(c.out.Hot, explain.StagingBypasses(c.start.Parsed, neighbours)...)
	c.freezeWaits = explain.FreezeWaits(c.start.Parsed, neighbours, c.Inventory.Wall(c.Now))
	c.out.LimitedBy = map[string]string{}
	for _, n := range neighbours {
		if l := n.Limits(); l != nil {
			c.limits, c.out.LimitedBy[n.Name] = append(c.limits, l), c.State.Standing[n.Name].Text
		}
	}
}

// remedies returns what the policy would do to each host. If its target is no CVE, hosts that simply get it are left out.
func (c *policyCheck) remedies() map[string]api.Remedy {
	remedies := explain.Exceptions
	if c.start.Parsed.Target.CVE {
		remedies = explain.Remedies
	}
	return view.Remedies(remedies(c.State, c.Inventory, c.start.Parsed, c.Now))
}

// findWork adds what a forecast needs to know about each host. It follows findLimits.
func (c *policyCheck) findWork() {
	c.out.Remedies, c.out.Forecast = c.remedies(), c.ForecastInput(c.start.Parsed, c.limits)
}

// refusal returns why the start would be refused now, or nil.
func (c *policyCheck) refusal(supersede []string) error {
	start := c.start
	start.Supersede = slices.Clone(supersede)
	return cmp.Or(command.CheckNow(c.State, c.Inventory, &start, c.target), command.Freeze(c.State, c.Inventory, &start, c.Now))
}

// forecast plays the policy ahead, with the remedies that were found.
func (c *policyCheck) forecast(took []api.ActionDurations, from time.Time) (view.Plan, error) {
	in, err := c.planInput(took, from)
	if err != nil {
		return view.Plan{}, err
	}
	return in.Plan(), nil
}

func (c *policyCheck) planInput(took []api.ActionDurations, from time.Time) (view.PlanInput, error) {
	sel, err := fleet.ParseSelector(view.Concerned(c.start.Parsed, c.limits))
	if err != nil {
		return view.PlanInput{}, err
	}
	p, err := view.PolicyToPlan([]byte(c.start.Policy), c.Inventory.Selecting, c.out)
	if err != nil {
		return view.PlanInput{}, err
	}
	return view.PlanInput{Policy: p, Hosts: c.Hosts(sel), Check: *c.out, Took: took, From: from, Limits: c.limits}, nil
}

// maxForecastAtStart is the largest fleet in which a start waits for a forecast of more than its first host.
const maxForecastAtStart = 10_000

// standstill warns if hosts could never start. If startsNow is set, it also says if the first one has to wait.
func (c *policyCheck) standstill(startsNow bool) ([]string, error) {
	c.findWork()
	wall := c.Inventory.Wall(c.Now)
	in, err := c.planInput(view.ActionDurations(c.State.ActionDurations()), wall)
	if err != nil {
		return nil, err
	}
	if len(in.Hosts) > maxForecastAtStart {
		first := in.Policy.Waves[0]
		first.Size = policy.Amount{N: 1}
		in.Policy.Waves = []policy.Wave{first}
	}
	switch f := in.Plan(); {
	case f.StuckCode == reason.BudgetFull:
		return []string{"warning: " + f.Standstill() + "; repair or revoke the hosts that are out of service, or raise the limit"}, nil
	case f.Stuck != "":
		return []string{"warning: " + f.Standstill()}, nil
	case startsNow && f.Starts.Sub(wall) > time.Minute:
		return []string{"warning: no host can start before " + humanize.Time(f.Starts) + ", because of a window, a freeze, a limit or another rollout"}, nil
	}
	return nil, nil
}
