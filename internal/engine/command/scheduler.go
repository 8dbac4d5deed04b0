package command

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

const (
	// Retry is how often a continuous or blocked policy is tried. Each try looks at every host.
	Retry = 30 * time.Second
	// Patience is how long a run may be blocked before the policy counts as stuck.
	Patience = time.Hour
	// settle is how long hosts may take to report after the server starts.
	settle = 3 * time.Minute
	// maxSettle limits how long a run waits for those reports in total.
	maxSettle = 15 * time.Minute
	// afterRun lets hosts report their new state before a continuous policy looks again.
	afterRun = time.Minute
	// afterEnd keeps a continuous policy from undoing an operator's abort or revert at once.
	afterEnd = time.Hour
	// afterNoEffect is how long a continuous policy waits before it repeats a run that did not help.
	afterNoEffect = 24 * time.Hour
)

// Scheduler remembers parsed policies and when they were last tried. Its zero value is ready, and
// losing it changes only timing.
type Scheduler struct {
	// Alone is the number of hosts that one operator may change without a second one.
	Alone policy.Amount
	// Configured refuses a policy that needs a service which the server lacks. It may be nil.
	Configured func(*policy.Policy) error
	known      map[string]*entry
	// cases caches the severe CVEs of each kernel in the data casesOf.
	cases   map[kernel.ID]map[cve.ID]cve.Case
	casesOf *cve.Lookup
	// proofsTended is when the clocks of the proven sets were last checked.
	proofsTended time.Time
	// quick is set during Quick, and deferred once that has met work on all hosts.
	quick, deferred bool
}

type entry struct {
	stored state.StoredPolicy // as it was when it was last tried
	parsed *policy.Policy
	err    error
	tried  time.Time
	cached runPolicy
	next   cachedRun
	// ending is the last run that was seen to be reverted or aborted.
	ending string
	// unsettled is when a due run began to wait for reports.
	unsettled time.Time
	// soughtExploited is when startExploited or startCVEShield last looked for work.
	soughtExploited time.Time
	// tended is when the hosts of a feed policy were last surveyed, and shields and owes what they needed then.
	tended  time.Time
	shields map[string]policy.Severity
	owes    []state.Owes
}

// Quick is Next up to the first attempt that reads every host. If one is due, it returns
// an empty record and true. The caller then runs Next where that delays nothing.
func (x *Scheduler) Quick(s *state.State, v *inventory.Inventory, now time.Time) (rec state.Record, deferred bool) {
	x.quick = true
	defer func() { x.quick, x.deferred = false, false }()
	rec = x.Next(s, v, now)
	return rec, x.deferred
}

// defers reports whether an attempt on all hosts must wait for Next. Call it before noting the attempt's time.
func (x *Scheduler) defers() bool {
	x.deferred = x.quick
	return x.deferred
}

// Next returns the record that follows for one policy, or an empty record.
func (x *Scheduler) Next(s *state.State, v *inventory.Inventory, now time.Time) state.Record {
	if rec := x.tendProofs(s, v, now); !rec.Empty() || x.deferred {
		return rec
	}
	calendar := v.Basis(now).Calendar
	if now.Before(calendar.Sure) {
		return state.Record{}
	}
	if rec := x.followUp(s, v, now); !rec.Empty() || x.deferred || len(s.Standing) == 0 {
		return rec
	}
	if x.known == nil {
		x.known = map[string]*entry{}
	}
	maps.DeleteFunc(x.known, func(name string, _ *entry) bool { return s.Standing[name] == nil })
	for name, p := range s.Standing { // first, because a policy may depend on another
		x.refresh(name, p)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Standing)) {
		a := attempt{Scheduler: x, s: s, v: v, now: now, wall: now.Add(calendar.Ahead).UTC().Round(0), name: name, entry: x.known[name]}
		// The shield comes before reboots and live patches take the hosts.
		for _, step := range [...]func(*attempt) state.Record{(*attempt).startCVEShield, (*attempt).tend, (*attempt).decide, (*attempt).startExploited, (*attempt).announce} {
			if rec := step(&a); !rec.Empty() || x.deferred {
				return rec
			}
		}
	}
	return state.Record{}
}

func (x *Scheduler) refresh(name string, p *state.StoredPolicy) {
	e := x.known[name]
	if e == nil || e.stored.Text != p.Text {
		e = &entry{}
		e.parsed, e.err = ParseStored(p.Text)
		x.known[name] = e
	}
	if p.Outcome.Kind == "" && !reflect.DeepEqual(&e.stored, p) { // an operator has changed it
		e.tried = time.Time{}
	}
	e.stored = *p
}

// attempt is one look at one policy.
type attempt struct {
	*Scheduler
	*entry
	s         *state.State
	v         *inventory.Inventory
	now, wall time.Time
	name      string
}

func (a *attempt) decide() state.Record {
	p := &a.stored
	a.noticeRevert()
	switch {
	case p.Suspended != "" || a.now.Sub(a.tried) < a.interval() || AwaitsShards(a.v, a.parsed, a.now):
		return state.Record{}
	case a.err != nil:
		return a.blocked(reason.InvalidPolicy, "this release cannot read the stored policy: "+a.err.Error())
	case p.Handled.Sub(a.wall) > 24*time.Hour && !p.Requested:
		return a.record(state.PolicyChange{Kind: state.Idle, Code: reason.RunMissed, Reason: "the server's clock was set back, so the schedule starts again from now"})
	}
	schedule := a.parsed.Schedule
	next := a.nextRun(p)
	switch timed := !next.IsZero() && !next.After(a.wall); {
	case !timed && !p.Requested && !schedule.Continuous() && !a.catchesUp():
		if a.unsettled = (time.Time{}); !p.Owed.IsZero() && (p.Refresh.ID != 0 || p.Outcome.Kind == state.Blocked || p.Outcome.Queued) {
			return a.idle(reason.PackageUnproven, "the versions for the catch-up rollout are no longer proven")
		}
		return a.recovered()
	case a.parsed.Target.Feed != "" && frozen(a.parsed, a.wall) != "" && a.defers(): // hasEmergency reads every host
		return state.Record{}
	case frozen(a.parsed, a.wall) != "" && !a.hasEmergency(): // versions that were picked now would be old by its end
		return a.queue(reason.OutsideWindow, frozen(a.parsed, a.wall))
	case !p.Requested && !schedule.Open(a.wall) && p.Outcome.Queued: // it keeps its place
		if p.Outcome.Code == reason.ShardUnavailable { // and the name of the shard
			return a.queue(p.Outcome.Code, p.Outcome.Reason)
		}
		return a.queue(p.Outcome.Code, "the rollout could not start within its hours, and waits for the next ones")
	case !p.Requested && !schedule.Open(a.wall):
		return a.record(state.PolicyChange{Kind: state.Stuck, Code: reason.RunMissed, Reason: "the run of " + humanize.Time(next) + " could not start within its hours" + cause(p.Outcome)})
	case a.settling() || a.awaitsLists() || a.defers():
		return state.Record{}
	}
	a.resolveCVE()
	if why := a.awaitsProof(next); why != "" {
		return a.queue(reason.PackageUnproven, why)
	}
	return a.runRefreshed()
}

// run returns the record that starts a run now, or says why none starts.
func (a *attempt) run() state.Record {
	a.tried = a.now
	if last := a.s.Rollout(a.stored.Rollout); last != nil {
		if a.overtakes(last) {
			return a.start(last.ID)
		}
		if rec := a.supersede(last); !rec.Empty() {
			return rec
		}
		if rec, waits := a.waitFor(last); waits {
			return rec
		}
	}
	for _, old := range a.stoppedRuns() {
		if old.ID == a.stored.Rollout {
			continue
		}
		if rec := a.supersede(old); !rec.Empty() {
			return rec
		}
	}
	rec := a.start()
	if !starts(rec) { // live patches go first
		if shields := a.startShields(); !shields.Empty() {
			return shields
		}
	}
	return rec
}

// recovered ends the stuck state of a policy once nothing would block a run, and otherwise keeps
// its cause current. The run that was given up is not repeated here.
func (a *attempt) recovered() state.Record {
	was := a.stored.Outcome
	if was.Kind != state.Stuck || was.Code == reason.RunMissed || a.settling() || a.defers() {
		return state.Record{}
	}
	a.resolveCVE()
	rec := a.run()
	if rec.Empty() {
		return rec
	}
	switch c := rec.Command.Standing; {
	case c != nil && c.Queued && c.Code == reason.PreviousRunActive:
		return a.idle(reason.RunMissed, "the last run was skipped, because rollout "+a.stored.Rollout+" had not finished")
	case c == nil || c.Kind != state.Blocked || c.Queued:
		return a.idle(reason.RunMissed, "the last run was skipped; the next one can start")
	case c.Code != was.Code:
		return a.record(state.PolicyChange{Kind: state.Stuck, Code: c.Code, Reason: c.Reason})
	}
	return state.Record{}
}

func cause(o state.PolicyOutcome) string {
	if o.Kind != state.Blocked {
		return ""
	}
	return ": " + o.Reason
}

// settling reports whether the server has just started and lacks reports, so that a run would
// overlook hosts or freeze the versions of a few.
func (a *attempt) settling() bool {
	if a.now.Sub(a.v.ListensSince) >= settle {
		a.unsettled = time.Time{}
		return false
	}
	// An overloaded server starts to listen again and again, and an offline host never reports.
	if a.unsettled = cmp.Or(a.unsettled, a.now); a.now.Sub(a.unsettled) >= maxSettle {
		return false
	}
	for _, h := range a.v.ByID {
		digest := h.Report.Updates.Digest
		if (h.Unheard || digest != "" && a.v.Updates.List(digest) == nil) && a.parsed.Select.Matches(h.Labels) {
			a.tried = a.now.Add(time.Second - a.interval())
			return true
		}
	}
	a.unsettled = time.Time{}
	return false
}

// Active reports whether a run still changes hosts, or may do so.
func Active(r *rollout.Rollout) bool {
	return !r.Phase.Over() && r.Phase != rollout.PhaseComplete || r.AnyActing()
}

// waitFor reports whether the previous run keeps the next one from starting.
func (a *attempt) waitFor(last *rollout.Rollout) (rec state.Record, waits bool) {
	unprompted := a.parsed.Schedule.Continuous() && !a.stored.Requested
	switch down := eligible.Unrepaired(a.s, a.v, last); {
	case last.Phase.Over() && len(down) > 0:
		return a.blocked(reason.PreviousRunStopped, fmt.Sprintf(`the previous rollout, %s, has left %s down; repair that, or run "afloat host release"`, last.ID, gate.Some(down, a.v.Name))), true
	case Active(last) && a.goesOnBeside(last, a.parsed.Target):
		return rec, false
	case Active(last) && last.Stopped():
		return a.waitsForStopped(last), true
	case Active(last) && !unprompted:
		return a.waitBehind(last, reason.PreviousRunActive, fmt.Sprintf("the previous rollout, %s, has not finished", last.ID)), true
	case Active(last):
		if rec, waits = a.waitAfterRevert(last); waits {
			return rec, true
		}
		return a.idle(reason.NothingToDo, "rollout "+last.ID+" is running"), true
	case !unprompted:
		return rec, false
	case a.now.Sub(last.Since) < afterRun, last.Phase.Over() && !blocksItself(last) && a.now.Sub(last.Since) < afterEnd:
		outdated := a.stored.Outcome.Kind == state.Stuck || a.stored.Outcome.Code == reason.PreviousRunStopped
		if rec, waits = a.waitAfterRevert(last); !waits && outdated {
			rec = a.idle(reason.NothingToDo, fmt.Sprintf(`rollout %s has just ended; the next run starts within %s, or with "afloat policy run %s"`, last.ID, humanize.Duration(afterEnd), a.name))
		}
		return rec, true
	}
	return rec, false
}

// blocksItself reports whether what an ended rollout brought is refused from now on.
func blocksItself(r *rollout.Rollout) bool {
	return r.Phase == rollout.PhaseReverted && r.Policy.Target.Lasts()
}

func (a *attempt) startCommand(run *policy.Run) state.Command {
	who := a.stored.Starter()
	c := state.Command{Verb: state.Start, By: who.By + " (policy " + a.name + ")", Person: who.Person, Policy: a.stored.Text, Feed: run, Scheduled: true}
	if !a.Alone.Zero() && !a.stored.Approved() {
		c.Alone, c.Revision = a.Alone, state.Revision(a.stored.Text)
	}
	return c
}

func (a *attempt) start(supersede ...string) state.Record {
	p := &a.stored
	if a.Configured != nil {
		if err := a.Configured(a.parsed); err != nil {
			return a.blocked(reason.NotConfigured, err.Error())
		}
	}
	stopped := slices.DeleteFunc(a.stoppedRuns(), func(r *rollout.Rollout) bool { return slices.Contains(supersede, r.ID) })
	s := a.s.Withholding(stopped)
	work := Pending(s, a.v, a.parsed, a.now, supersede...)
	c := a.startCommand(nil)
	if a.parsed.Target.Feed != "" {
		c.Feed = &policy.Run{Policy: a.name}
	}
	c.Supersede = supersede
	rec, err := Do(s, a.v, a.readCached(c, work.Groups), a.now)
	refused, _ := errors.AsType[*RefusedError](err)
	conflict := refused != nil && refused.Code == reason.RolloutConflict
	switch {
	case work.Paused > 0 && work.Selected == 0:
		return a.idle(reason.HostPaused, "every selected host is paused")
	case refused != nil && refused.Cause == reason.ShardUnavailable: // the run stays due, however long that takes
		return a.queue(refused.Cause, refused.Reason)
	case conflict && work.Ready+work.Blocked == 0:
		err = nil // there is nothing to wait for
	case conflict && a.progresses(a.s.Rollout(refused.Rival)):
		return a.queue(refused.Code, behind(a.s.Rollout(refused.Rival)))
	case err == nil && work.Ready > 0 && a.repeats(a.s.Rollout(p.Rollout), work, rec.Command):
		return a.blocked(reason.RunHadNoEffect, fmt.Sprintf("rollout %s left %s still needing the change", p.Rollout, humanize.Count(work.Ready, "host")))
	case err == nil && work.Ready > 0:
		for _, r := range stopped {
			maps.DeleteFunc(rec.Command.Kernels, func(line, version string) bool { return r.Kernels[line] == version })
		}
		rec.Command.Standing = &state.PolicyChange{Name: a.name, Kind: state.Started, At: a.wall, Scheduled: a.owed()}
		return rec
	case len(stopped) > 0 && work.Ready == 0:
		return a.waitsForStopped(stopped[len(stopped)-1])
	case err != nil && refused == nil:
		return a.blocked(reason.InvalidPolicy, err.Error())
	case err != nil && refused.Code != reason.NothingToDo:
		return a.blocked(refused.Code, strings.TrimSuffix(refused.Reason+"; "+refused.Hint, "; "))
	}
	switch code, why := a.feedWait(); {
	case code == reason.AwaitingBundle || code != "" && work.Blocked == 0:
		return a.idle(code, why)
	case work.Blocked > 0:
		return a.hostsNotReady(work)
	case err != nil:
		return a.idle(cmp.Or(refused.Cause, refused.Code), refused.Reason)
	case work.Paused > 0:
		return a.idle(reason.NothingToDo, "every selected host is up to date, or paused")
	}
	return a.idle(reason.NothingToDo, "every selected host is up to date")
}

// repeats reports whether a continuous policy would give the same change to only hosts that its
// last run has just handled. A need that survives the change would otherwise disrupt them in a loop.
func (a *attempt) repeats(last *rollout.Rollout, work Work, start *state.Command) bool {
	prompted := !a.parsed.Schedule.Continuous() || a.stored.Requested
	if prompted && (start.Feed == nil || !start.Feed.Reboots) || last == nil || last.Phase != rollout.PhaseComplete {
		return false
	}
	return !work.Retries && !work.Extends[last.ID] && a.now.Sub(last.Since) < afterNoEffect && (work.From[last.ID] == work.Ready || last.Feed != nil && !last.TakenAny()) &&
		last.SameChange(&rollout.Rollout{Policy: a.parsed.ForRun(start.Feed), Sets: start.Sets, Kernels: start.Kernels})
}

// idle ends an attempt that found nothing to do. A continuous policy records that only if it is news.
func (a *attempt) idle(code reason.Code, why string) state.Record {
	p := &a.stored
	news := p.Outcome.Kind == state.Blocked || p.Outcome.Kind == state.Stuck ||
		p.Outcome.Reason != why && (code != reason.NothingToDo || p.Outcome.Kind == state.Idle)
	if a.parsed.Schedule.Continuous() && !p.Requested && !news {
		return state.Record{}
	}
	return a.record(state.PolicyChange{Kind: state.Idle, Code: code, Reason: why})
}

// blocked records why a run cannot start, once for each cause. After Patience the policy is stuck.
// A run with a scheduled time is then given up, so that it does not start at an unexpected hour.
func (a *attempt) blocked(code reason.Code, why string) state.Record {
	a.tried = a.now
	last := a.stored.Outcome
	timed := a.err == nil && !a.parsed.Schedule.Next(a.wall).IsZero()
	change := state.PolicyChange{Kind: state.Blocked, Code: code, Reason: why, Due: !timed}
	switch {
	case last.Kind == state.Stuck && !timed && !last.Queued:
		return state.Record{}
	case last.Kind != state.Blocked || last.Queued:
	case a.wall.Sub(last.At) >= Patience:
		change.Kind = state.Stuck
	case last.Code == code:
		return state.Record{}
	}
	return a.record(change)
}

func (a *attempt) record(c state.PolicyChange) state.Record {
	c.Name, c.At, c.Reason = a.name, a.wall, state.Clip(c.Reason, state.MaxSaid)
	switch {
	case a.err != nil:
	case c.Kind == state.Blocked || c.Queued: // a catch-up run stays due
		c.Scheduled = cmp.Or(a.owed(), a.stored.Owed)
	case c.Kind == state.Idle || c.Kind == state.Stuck:
		c.Scheduled = a.owed()
	}
	c.Retry = a.retryAfter(c)
	rec := a.s.NextRecord(a.now)
	rec.Command = &state.Command{Verb: state.Policy, Standing: &c}
	return rec
}

// retryAfter returns StoredPolicy.Retry after an outcome. Without a retry, an hour's trouble would cost a month of fixes.
func (a *attempt) retryAfter(c state.PolicyChange) time.Time {
	switch {
	case a.err != nil:
	case givesUp(c) && !a.stored.NextRun(a.parsed.Schedule).After(a.wall):
		return a.parsed.Schedule.Retry(a.wall)
	case c.Kind == state.Stuck, c.Kind == state.Blocked, c.Kind == state.Idle && c.Code == reason.RunMissed:
		return a.stored.Retry
	}
	return time.Time{}
}
