package index

import (
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	// debtMargin is what the reboots for debt keep in hand, beyond twice their shortest duration.
	debtMargin = 12 * time.Hour
	// scheduleCheck is how often the stored policies are asked again. It is well below debtMargin.
	scheduleCheck = time.Hour
	// listsArrive is how long hosts take to send their updates after the server starts.
	listsArrive = 5 * time.Minute
)

// ScheduledReboots are the runs of stored policies for which a rollout of reboot debt can wait, and
// still meet its deadline if they reboot no host. The zero value has none.
type ScheduledReboots struct {
	state *state.State
	// kernel is the target of the rollout.
	kernel string
	runs   []scheduledRun
	// settling is set while it is not known what the runs would install.
	settling bool
	// expires is when they have to be found again, or the zero time.
	expires time.Time
}

type scheduledRun struct {
	terms *eligible.Terms
	wait  *eligible.Blocker
}

// ScheduledRebootsFor returns those of a rollout, which may be a draft. Urgent reboots wait for none.
func ScheduledRebootsFor(s *state.State, v *inventory.Inventory, r *rollout.Rollout, now time.Time) ScheduledReboots {
	parent := s.Rollout(r.Of)
	urgent := parent != nil && parent.Policy.Reboot != ""
	if !r.PaysDebt() || urgent || r.Phase == rollout.PhaseComplete {
		return ScheduledReboots{}
	}
	out := ScheduledReboots{state: s, kernel: r.Policy.Target.Name, expires: now.Truncate(scheduleCheck).Add(scheduleCheck)}
	policies := slices.DeleteFunc(s.TimedPolicies(), func(p *policy.Policy) bool { return !mayReboot(p) })
	if len(policies) == 0 || hasOpenDeadline(s, r) {
		return out
	}
	if settled := v.ListensSince.Add(listsArrive); now.Before(settled) {
		out.settling, out.expires = true, settled
	}
	until := latestStart(s, v, r, now)
	for _, p := range policies {
		if !now.Before(until) || !runsBy(s, p, v.Wall(now).Add(until.Sub(now))) {
			continue
		}
		ripened := *p // by then, the offered kernel may be proven and old enough
		ripened.Packages.From, ripened.Packages.MinAge = "", 0
		wait := eligible.Blocked(eligible.KindWave, "that policy has rebooted the host, or the deadline is near", "waits for the scheduled reboot of policy %s", p.Name)
		wait.Code, wait.Until, wait.Limit = reason.RebootScheduled, until, true
		out.runs = append(out.runs, scheduledRun{eligible.NewTerms(s, v, eligible.Draft(s, v, &ripened, now), now), wait})
	}
	return out
}

// hasOpenDeadline reports whether the hosts of a feed policy are exposed to a CVE with a deadline of its own.
func hasOpenDeadline(s *state.State, r *rollout.Rollout) bool {
	if r.Feed == nil {
		return false
	}
	stored := s.Standing[r.Feed.Policy]
	return stored != nil && len(stored.Open) > 0
}

// mayReboot reports whether it can be told ahead which hosts a policy reboots.
func mayReboot(p *policy.Policy) bool {
	afterUpdates := p.Target.Action == policy.Packages && (p.Packages.Then == packages.ThenReboot || p.Packages.Then == packages.ThenRestartOrReboot)
	return p.Target.Sample.Zero() && (afterUpdates || p.Target.Kind().Action.EndsBoot())
}

// runsBy reports whether a stored policy is running, or starts a run before a time of the wall clock.
func runsBy(s *state.State, p *policy.Policy, wall time.Time) bool {
	stored := s.Standing[p.Name]
	if last := s.Rollout(stored.Rollout); last != nil && last.Phase == rollout.PhaseRunning && !last.Stopped() {
		return true
	}
	next := stored.NextRun(p.Schedule)
	return stored.Outcome.Kind != state.Stuck && !next.IsZero() && next.Before(wall)
}

// latestStart returns the last full hour from which a rollout could reboot all its hosts twice before
// the first deadline, within its windows, budgets and freezes. It is not after now if there is none.
func latestStart(s *state.State, v *inventory.Inventory, r *rollout.Rollout, now time.Time) time.Time {
	calendar := *r.Policy.Under(s.Limits())
	planner, frozenBy := plan.New(&calendar), map[*policy.Limits]bool{}
	var first time.Time
	for i, id := range v.Hosts() {
		seen, place := v.Host(id), plan.Other
		if h := s.Decided(id); h != nil && h.Debt != nil && r.Policy.Select.Matches(seen.Labels) {
			place = plan.Fit
			for _, l := range policy.Selecting(calendar.FrozenBy, seen.Labels) {
				frozenBy[l] = true
			}
			if due := s.RebootDue(h); due.After(now) && (first.IsZero() || due.Before(first)) {
				first = due
			}
		}
		planner.Set(int32(i), plan.Host{Labels: seen.Labels, State: place, Observer: seen.Mode != fleet.ModeAct, Takes: s.RebootTakes(seen.Labels, seen.Report.BootTook())})
	}
	for _, l := range calendar.FrozenBy {
		if frozenBy[l] {
			calendar.Freezes = slices.Concat(calendar.Freezes, l.Freezes)
		}
	}
	from, ahead := now.Truncate(scheduleCheck), v.Wall(now).Sub(now)
	end := func(start time.Time) time.Time { return start.Add(planner.Least(&calendar, start.Add(ahead))) }
	tooLate := sort.Search(int(max(0, first.Sub(from))/scheduleCheck), func(n int) bool {
		start := from.Add(time.Duration(n) * scheduleCheck)
		return end(end(start.Add(debtMargin))).After(first)
	})
	return from.Add(time.Duration(tooLate-1) * scheduleCheck)
}

// Awaited returns the wait of a host that one of the runs is expected to reboot, or nil. A host does
// not wait if it is overdue, or no live patch protects it.
func (all *ScheduledReboots) Awaited(seen *inventory.HostStatus, now time.Time) *eligible.Blocker {
	for _, run := range all.runs {
		h, p := all.state.Decided(seen.ID), run.terms.Rollout.Policy
		if h == nil || h.Debt == nil || h.Debt.Patches == 0 || !all.state.RebootDue(h).After(now) || !p.Select.Matches(seen.Labels) {
			continue
		}
		task, b := run.terms.Offer(seen, now)
		listPending := b != nil && b.Code == reason.UpdateListPending // as after each start of the agent
		takes := task != nil && (b == nil || b.Kind != eligible.KindHas)
		if all.settling || listPending {
			return run.wait
		}
		if takes && all.paidBy(task, p, seen.Report.Pending) {
			return run.wait
		}
	}
	return nil
}

// paidBy reports whether a task of a policy includes the reboot that the debt asks for.
func (all *ScheduledReboots) paidBy(task *eligible.Task, p *policy.Policy, pending wire.Pending) bool {
	anyKernel := all.kernel == "" || all.kernel == wire.Installed || all.kernel == wire.Latest
	boots := func(name string) bool { return name != "" && (anyKernel || name == all.kernel) }
	if task.Set() == nil {
		sameKernelPays := all.kernel == "" && !p.SoftReboot
		return sameKernelPays || boots(task.Act().Name)
	}
	for _, e := range task.Set().Packages {
		if packages.BringsKernel(e.Name) && (boots(e.Version) || strings.HasSuffix(e.Name, "-"+all.kernel)) {
			return true
		}
	}
	rebootsAnyway := p.Packages.Then == packages.ThenReboot && !p.SoftReboot
	return rebootsAnyway && (anyKernel || boots(pending.Kernel))
}

// followSchedules finds the scheduled reboots of a planner again once they have expired.
func (m *Index) followSchedules(p *Planner, now time.Time) {
	if p.scheduled.expires.IsZero() || now.Before(p.scheduled.expires) {
		return
	}
	waited := len(p.scheduled.runs) > 0
	p.scheduled = ScheduledRebootsFor(m.state, m.view, p.Rollout, now)
	if !waited && len(p.scheduled.runs) == 0 {
		return
	}
	for i := range m.All() {
		place, out := m.place(p, i, now)
		p.Update(i, place, out)
	}
}

// dueSchedules passes on when hosts may stop waiting for a scheduled reboot.
func (m *Index) dueSchedules(at func(time.Time)) {
	for _, p := range m.planners {
		if len(p.scheduled.runs) > 0 && m.state.Permits(p.Rollout.ID) && p.Rollout.Phase == rollout.PhaseRunning {
			at(p.scheduled.expires)
		}
	}
}

// AwaitsSchedule reports whether host i waits for a scheduled reboot.
func (p *Planner) AwaitsSchedule(i int32) bool {
	return len(p.scheduled.runs) > 0 && p.Blocks[i] != nil && p.Blocks[i].Code == reason.RebootScheduled
}
