package executor

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// codeTracker is a Checks that knows when an undo has put back the code that a service runs.
type codeTracker interface {
	KeepIn(state string)
	TrackChange(packages []string, undo bool, change func() error) error
}

var _ codeTracker = (*probe.Host)(nil)

// change runs the package manager once.
func (h *Executor) change(ctx context.Context, w converge.Work, fallback string) error {
	change := func() error { return h.hands.Packages.Change(ctx, w, fallback) }
	tracker, able := h.hands.checks.(codeTracker)
	if !able {
		return change()
	}
	names, _ := h.hands.Packages.Names([]converge.Work{w}) // the change reports the error
	return tracker.TrackChange(names, w.Undo, change)
}

// startReadings are the readings of the signal next-start after the last change of packages.
type startReadings struct {
	signals.Readings
	nonce string
	taken time.Time
}

// of returns the readings if they belong to an update. s may be nil.
func (s *startReadings) of(u *converge.Update) signals.Readings {
	if s == nil || s.nonce != u.Nonce {
		return nil
	}
	return s.Readings
}

// passHolds is how long a configuration test need not be repeated before a restart.
const passHolds = 10 * time.Second

// justPassed returns the services whose configuration has just passed its test.
func (s *startReadings) justPassed() (units []string) {
	if s == nil || time.Since(s.taken) > passHolds {
		return nil
	}
	for _, r := range s.In(signals.Works).Where(signals.Reading.OfConfiguration) {
		units = append(units, r.Unit)
	}
	return units
}

// startableBefore returns the readings of the signal next-start that worked before the last action.
func (h *Executor) startableBefore(j *converge.Journal) signals.Readings {
	c, _ := h.comparisonFor(j.OrderedAction) // compareWith reports a damaged file
	if c == nil {
		return nil
	}
	return c.Signals.Where(func(r signals.Reading) bool { return !isLive(r) })
}

// checkNextStart ends a StepChange. It returns a converge.StartError if a service would no longer start.
// An undo goes on, and gets those services in x. It may run beside Step, given a copy of the journal.
func (h *Executor) checkNextStart(ctx context.Context, j *converge.Journal, x *converge.Outdated) error {
	u := j.Update
	h.hands.updating.starts.Store(nil)
	if u.Search == nil || !u.LastWork() {
		return nil
	}
	before := h.startableBefore(j)
	for _, o := range u.Unexplained() {
		before = before.Where(func(r signals.Reading) bool { return r.Unit != o.Unit })
	}
	q := h.queryAfter(j)
	q.Touched = slices.Concat(q.Touched, x.Restart)
	after := h.readSignals(ctx, q, before)
	h.hands.updating.starts.Store(&startReadings{after, u.Nonce, time.Now()})
	failing, _ := signals.Compare(before, after)
	if len(failing) > 0 && !u.Undo {
		return &converge.StartError{Failing: failing}
	}
	for _, r := range failing {
		if !slices.Contains(x.Misconfigured, r.Unit) {
			x.Misconfigured = append(x.Misconfigured, r.Unit)
		}
	}
	return nil
}

// startFault returns the evidence about services that still run, and would not start again.
func (h *Executor) startFault(ctx context.Context, j *converge.Journal, failing signals.Readings) converge.Fault {
	p, of, first := h.hands.Packages, j.Update.Of, failing[0]
	f := p.ServiceFault(ctx, of, first.Unit)
	f.Service, f.UnitLog, f.Symptom = "", first.Detail, first.Observation().Symptom
	f.Logged = p.PackagesOf(ctx, namedFile().FindAllString(first.Detail, maxNamedFiles))
	var units []string
	for _, r := range failing {
		units = append(units, r.Unit)
	}
	f.Unrelated = p.Unrelated(ctx, []converge.InstalledSet{of}, slices.Compact(slices.Sorted(slices.Values(units)))...)
	f.Tests, f.Disturbed = h.failedTests(ctx, j, f.Symptom, j.Update.Step == converge.StepRestart), h.foreignStop(ctx, j) != nil
	return f
}
