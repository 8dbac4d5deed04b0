package command

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// A run of a policy with packages.from installs what is proven by then. If the proving policy is
// late, the run stays owed, and is repeated as soon as those versions are proven.

// owed returns the last scheduled time if the versions for it are still to be proven, or the zero time.
func (a *attempt) owed() time.Time {
	source, schedule := a.source(), a.parsed.Schedule
	if source == nil {
		return time.Time{}
	}
	scheduled := a.stored.Owed
	for t := a.stored.ScheduledAfter(schedule, a.stored.Handled); !t.IsZero() && !t.After(a.wall); t = schedule.Next(t) {
		scheduled = t.UTC()
	}
	sets := a.setsFor(scheduled)
	late := slices.ContainsFunc(sets, func(p state.ProvenSet) bool { return a.ripeAt(p).After(a.wall) })
	if len(sets) == 0 {
		promotes := func(t time.Time) bool { return a.parsed.Promotes(source.parsed.Schedule, scheduled, t) }
		last := source.stored.Outcome
		hadNoWork := last.Kind == state.Idle && last.Code != reason.RunMissed && promotes(last.At)
		late = promotes(a.wall) && !hadNoWork
	}
	if !late || schedule.HasHours() {
		return time.Time{}
	}
	return scheduled
}

// catchesUp reports whether versions of the owed run have become proven since the last run.
func (a *attempt) catchesUp() bool {
	owed := a.stored.Owed
	if owed.IsZero() || a.source() == nil || a.parsed.Schedule.HasHours() || !a.parsed.Schedule.Next(owed.Add(-time.Second)).Equal(owed) { // the policy was edited
		return false
	}
	return slices.ContainsFunc(a.setsFor(owed), func(p state.ProvenSet) bool {
		underWay := a.stored.Refresh.ID != 0 || a.stored.Outcome.Kind == state.Blocked || a.stored.Outcome.Queued
		ripe := a.ripeAt(p) // it keeps moving while the clock is stopped
		return (p.Stopped.IsZero() || underWay) && ripe.After(a.stored.Handled) && !ripe.After(a.wall)
	})
}

// source returns the stored policy that packages.from names, or nil.
func (a *attempt) source() *entry {
	if e := a.known[a.parsed.Packages.From]; e != nil && e.err == nil {
		return e
	}
	return nil
}

// setsFor returns the sets of the first rollout that has proven anything for a scheduled time.
// Later rollouts are an operator's own, and start no run.
func (a *attempt) setsFor(scheduled time.Time) (sets []state.ProvenSet) {
	for _, p := range a.s.ProvenSets(a.now).OfPolicy(a.parsed.Packages.From) {
		if (len(sets) == 0 || sets[0].Rollout == p.Rollout) && a.parsed.Promotes(a.source().parsed.Schedule, scheduled, a.wall.Add(cmp.Or(p.Ended, p.Since).Sub(a.now))) {
			sets = append(sets, p)
		}
	}
	return sets
}

// ripeAt returns when a set reaches packages.provenFor, on the wall clock.
func (a *attempt) ripeAt(p state.ProvenSet) time.Time {
	return a.wall.Add(p.Since.Sub(a.now) + a.parsed.Packages.ProvenFor)
}
