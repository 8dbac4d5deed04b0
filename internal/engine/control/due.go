package control

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// Due is when something next follows by itself, now or later: a batch settles, a
// soak is over, a budget frees, a host counts as silent, stuck or crashed, a
// control arm has waited for long enough, a debt must be paid, or evidence, which
// grows with time, is enough to let a rollout go on. It holds until the next
// Decide, unless something is heard before; false if nothing does.
func Due(s *state.State, v *index.View, now time.Time) (time.Time, bool) {
	t := v.Last(s, now)
	if t == nil {
		return now, true
	}
	var next time.Time
	sooner := func(t time.Time) {
		if !t.Before(now) && (next.IsZero() || t.Before(next)) {
			next = t
		}
	}
	t.Index.Due(now, sooner)
	sooner(s.NextRetry())
	MissesNext(t, sooner)
	dueInquiries(t, sooner)
	for id, w := range t.Index.Watch {
		for _, host := range w.Silent {
			sooner(index.CrashedAt(v.Host(host), s.Rollout(id), s.Decided(host)))
		}
	}
	for _, r := range s.Rollouts() {
		dueOf(t, r, sooner)
	}
	return next, !next.IsZero()
}

// dueOf is Due for what follows of one rollout as a whole.
func dueOf(t *index.Moment, r *rollout.Rollout, at func(time.Time)) {
	i, opened := r.Current()
	switch {
	case r.Phase.Over():
	case opened && !r.Waves[i].Soaking.IsZero():
		at(r.SoakEnd(i))
	case !opened && i < len(r.Waves) && r.Policy.Waves[i].Control:
		at(r.Started.Add(r.Policy.Gate.Control.By))
	}
	for _, c := range r.Canaries {
		if at(c.Until); !c.Interrupted.IsZero() {
			at(r.RetestBy(c))
		}
	}
	dueHints(r, at)
	if awaitsRecall(r) {
		at(r.StoppedAt.Add(recallAfter))
	}
	if since, alone := loneCasualty(t, r); alone {
		at(since.Add(r.Policy.Gate.Crashes.Cap.Within))
	}
	if r.AwaitsResult() {
		at(r.ResultDue())
	}
	if learns(r) {
		at(learned(r, t.Now))
	}
	if t.Inventory.Archives {
		at(state.WatchedUntil(r))
		at(state.KeptUntil(r))
	}
	if !mayOwe(t, r) {
		return
	}
	press := index.RebootsPressAt(t, r)
	if !press.IsZero() && (len(r.Policy.Windows) > 0 || r.Policy.HasWaveWindows()) {
		press = t.Now // what windows leave of the time changes with the hour
	}
	at(press)
}

// learns says that evidence alone may let the rollout go on: it is held for want
// of it, or by it, or its control arm waits.
func learns(r *rollout.Rollout) bool {
	switch r.Hold.Rule {
	case gate.RuleInconclusive, gate.RuleEvidence, gate.RuleCap:
		return r.Phase.Open()
	case "":
		i, opened := r.Current()
		return r.Phase == rollout.PhaseRunning && !opened && i < len(r.Waves) && r.Policy.Waves[i].Control
	}
	return false
}

// learned is until when the gate says the same of a rollout of which nothing new
// is heard, to the second; the zero time if it does for a year. As evidence only
// grows, what has changed does not change back.
func learned(r *rollout.Rollout, now time.Time) time.Time {
	const year = 365 * 24 * time.Hour
	said, from, to := says(r, now), now, now.Add(year)
	if says(r, to) == said {
		return time.Time{}
	}
	for to.Sub(from) > time.Second {
		if at := from.Add(to.Sub(from) / 2); says(r, at) == said {
			from = at
		} else {
			to = at
		}
	}
	return from
}

// says is what the gate will find at the given time.
func says(r *rollout.Rollout, at time.Time) (all string) {
	facts := r.Facts(at)
	facts.Terse = true
	for _, f := range gate.Decide(r.Policy.Gate, facts).Findings {
		all += string(f.Rule) + string(f.Level)
	}
	return all
}
