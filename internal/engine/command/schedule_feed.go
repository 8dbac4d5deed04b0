package command

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/shield"
)

const (
	// hostsPerRetry slows the scans of a large fleet: so many hosts add Retry to scanInterval.
	hostsPerRetry = 10_000
	// maxOwes keeps a record below the log's limit.
	maxOwes = 2000
)

// interval returns how often the policy is tried.
func (a *attempt) interval() time.Duration {
	if a.err != nil || a.parsed.Target.Feed == "" {
		return Retry
	}
	return a.scanInterval()
}

// scanInterval is the time between two attempts that look at every host.
func (a *attempt) scanInterval() time.Duration {
	return Retry * time.Duration(1+len(a.v.ByID)/hostsPerRetry)
}

// tend does what a feed policy does apart from its schedule. It records the open CVEs, even while
// the policy is suspended, and records and pays reboot debt.
func (a *attempt) tend() state.Record {
	if a.err == nil && a.parsed.Target.Feed == "" && len(a.stored.Open) > 0 { // it has stopped following a feed
		return a.record(state.PolicyChange{Kind: state.Surveyed})
	}
	if len(a.owes) > 0 {
		rec, n := a.s.NextRecord(a.now), min(len(a.owes), maxOwes)
		rec.Owes = slices.DeleteFunc(a.owes[:n:n], func(o state.Owes) bool { return a.v.Host(o.Host) == nil || a.s.Host(o.Host).Debt != nil })
		a.owes = a.owes[n:]
		return rec
	}
	if a.err != nil || a.parsed.Target.Feed == "" || a.now.Sub(a.tended) < a.interval() || a.defers() {
		return state.Record{}
	}
	if a.tended = a.now; a.settling() {
		return state.Record{}
	}
	found := a.survey()
	if open := state.LimitOpen(found.open); a.v.CVEs != nil && !a.stored.HasOpen(open) { // missing data closes no CVE
		a.tended = time.Time{} // the rest follows at once
		return a.record(state.PolicyChange{Kind: state.Surveyed, Open: open})
	}
	if a.shields = nil; a.stored.Suspended != "" || a.v.FeedTrouble(a.parsed.Target.Feed, a.now) != "" {
		return state.Record{}
	}
	if a.shields, a.owes = found.shields, found.owes; len(a.owes) > 0 {
		return a.tend()
	}
	return a.payDebt()
}

// payDebt starts the reboots of hosts that have debt and a kernel to boot. They do not count as the
// policy's run, so that days of reboots hold no live patch back.
func (a *attempt) payDebt() state.Record {
	patching, last := a.s.Rollout(a.stored.Rollout), a.s.LastReboots(a.name)
	switch {
	case a.parsed.Debt.Reboot == 0 || a.parsed.Reboot != "":
		return state.Record{}
	case patching != nil && Active(patching) && a.progresses(patching):
		return state.Record{}
	case last != nil && (a.now.Sub(last.Since) < afterRun || last.Phase.Over() && a.now.Sub(last.Since) < afterEnd):
		return state.Record{}
	}
	run := &policy.Run{Policy: a.name, Reboots: true}
	var supersede []string
	if last != nil && Active(last) {
		if ends, _ := a.ends(last, a.parsed.ForRun(run)); ends {
			supersede = []string{last.ID}
		} else if !a.goesOnBeside(last, last.Policy.Target) {
			return state.Record{}
		}
	}
	terms := eligible.NewTerms(a.s, a.v, eligible.Draft(a.s, a.v, a.parsed.ForRun(run), a.now), a.now)
	var able []*inventory.HostStatus
	for _, id := range a.v.Hosts() {
		if h := a.v.Host(id); a.s.Host(id).Debt != nil && a.parsed.Select.Matches(h.Labels) {
			if _, b := terms.Offer(h, a.now); b == nil || slices.Contains(supersede, b.StoppedBy) {
				able = append(able, h)
			}
		}
	}
	if len(able) > 0 {
		scheduled := index.ScheduledRebootsFor(a.s, a.v, terms.Rollout, a.now)
		able = slices.DeleteFunc(able, func(h *inventory.HostStatus) bool { return scheduled.Awaited(h, a.now) != nil })
	}
	if run.Sample = eligible.BootSample(able, a.s.NextID(), a.parsed.Debt.BootSample); len(able) == 0 {
		return state.Record{}
	}
	return a.startRemedy(run, last, supersede...)
}

// startShields starts a run that blocks the modules of CVEs without a live patch, the most severe first.
func (a *attempt) startShields() state.Record {
	modules := slices.SortedFunc(maps.Keys(a.shields), func(x, y string) int { return cmp.Or(cmp.Compare(a.shields[y], a.shields[x]), cmp.Compare(x, y)) })
	for _, r := range a.s.Rollouts() {
		if r.Feed != nil && r.Feed.Policy == a.name && unfinished(r) { // it may be held or paused
			modules = slices.DeleteFunc(modules, func(m string) bool { return slices.Contains(r.Feed.Shields, m) })
		}
	}
	if len(modules) == 0 {
		return state.Record{}
	}
	run := &policy.Run{Policy: a.name, Shields: slices.Sorted(slices.Values(modules[:min(len(modules), shield.MaxModules)]))}
	rec := a.startRemedy(run, a.s.Rollout(a.stored.Rollout))
	if !rec.Empty() {
		rec.Command.Standing = &state.PolicyChange{Name: a.name, Kind: state.Started, At: a.wall}
	}
	return rec
}

// startRemedy returns the start of shields or reboots, or an empty record if they cannot start or would only repeat last.
func (a *attempt) startRemedy(run *policy.Run, last *rollout.Rollout, supersede ...string) state.Record {
	work := Pending(a.s, a.v, a.parsed.ForRun(run), a.now, supersede...)
	if work.Ready == 0 || a.Configured != nil && a.Configured(a.parsed) != nil {
		return state.Record{}
	}
	c := a.startCommand(run)
	c.Supersede = supersede
	rec, err := Do(a.s, a.v, c, a.now)
	if err != nil || a.repeats(last, work, rec.Command) {
		return state.Record{}
	}
	return rec
}

// overtakes reports whether the feed now has a fix that must not wait for a running rollout of less severe ones.
func (a *attempt) overtakes(last *rollout.Rollout) bool {
	return last.Phase == rollout.PhaseRunning && !last.Stopped() && a.outranks(last)
}

// outranks reports whether the feed has an urgent fix that is more severe than those of a run.
func (a *attempt) outranks(last *rollout.Rollout) bool {
	if a.parsed.Target.Feed == "" || last.Feed == nil || a.v.FeedTrouble(a.parsed.Target.Feed, a.now) != "" {
		return false
	}
	severity := eligible.Of(a.s, a.v, a.parsed, a.now).Feed.Severity
	return severity > last.Feed.Severity && (severity == policy.Exploited || a.parsed.Feed[severity].Emergency)
}

// noticeRevert makes a feed policy's next try due once its run begins to revert.
func (a *attempt) noticeRevert() {
	if last := a.s.Rollout(a.stored.Rollout); last != nil && last.Feed != nil && last.Phase.Ending() && a.ending != last.ID {
		a.ending, a.tried = last.ID, time.Time{}
	}
}

// waitAfterRevert returns why a policy that cannot run yet waits, if its last run has blocked a bundle.
func (a *attempt) waitAfterRevert(last *rollout.Rollout) (rec state.Record, waits bool) {
	if !last.Phase.Ending() {
		return rec, false
	}
	if code, why := a.feedWait(); code == reason.AwaitingBundle {
		return a.idle(code, why), true
	}
	return rec, false
}

// feedWait returns what the kernels of a feed policy wait for.
func (a *attempt) feedWait() (reason.Code, string) {
	if a.parsed.Target.Feed == "" {
		return "", ""
	}
	return FeedWait(a.v, a.parsed.Target.Feed, eligible.Of(a.s, a.v, a.parsed, a.now).Picks)
}
