package executor

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/evidence"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// SignalChecks are Checks that can see whether services work.
type SignalChecks interface {
	FindSignals(ctx context.Context, q signals.Query) (signals.Readings, error)
	ReadSignals(ctx context.Context, q signals.Query, earlier signals.Readings) signals.Readings
}

var _ SignalChecks = (*probe.Host)(nil)

// queryBefore returns the query for readings before a change that will restart some services.
func (h *Executor) queryBefore(touched []string) signals.Query {
	return signals.Query{Config: h.config, Skip: h.hands.SkipSignals, NoHTTP: h.hands.NoPolicyChecks, Touched: touched}
}

// queryAfter returns the query for readings after the last action. It may run beside Step, given a copy of the journal.
func (h *Executor) queryAfter(j *converge.Journal) signals.Query {
	of, scope := h.scopeOf(j)
	q := h.queryBefore(scope.Touched)
	since, _ := evidence.Disrupted(j)
	q.Began, q.Since, q.Rebooted = h.beganAt(j), h.wallTime(since), scope.Rebooted
	q.Failed, q.Witness = j.Update.WorkloadsOnTrial()
	if of.Tx != "" && h.hands.Packages != nil {
		q.Changed, _ = h.hands.Packages.Names([]converge.Work{{Of: of}}) // the change has read the same file
	}
	return q
}

func (h *Executor) readSignals(ctx context.Context, q signals.Query, earlier signals.Readings) signals.Readings {
	checks, able := h.hands.checks.(SignalChecks)
	if !able || len(earlier) == 0 {
		return nil
	}
	return checks.ReadSignals(ctx, q, earlier)
}

// workingSignals returns what works before a change.
func (h *Executor) workingSignals(ctx context.Context, touched, installs []string) signals.Readings {
	checks, able := h.hands.checks.(SignalChecks)
	if !able {
		return nil
	}
	q := h.queryBefore(touched)
	q.Installs = installs
	found, err := checks.FindSignals(ctx, q)
	if err != nil {
		h.log.Warn("some signals cannot be read, and will not be compared", "err", err)
	}
	return h.readSignals(ctx, q, found).In(signals.Works)
}

// steadySignals reads the signals once more after the drain, and returns those that still work. It keeps those
// of the services that the drain has stopped.
func (h *Executor) steadySignals(ctx context.Context, c *comparison, halted []string) signals.Readings {
	mayVary := func(r signals.Reading) bool { return isLive(r) && !slices.Contains(halted, r.Unit) }
	again := h.readSignals(ctx, h.queryBefore(c.Touched), c.Signals.Where(mayVary))
	return c.Signals.Where(func(r signals.Reading) bool { return !mayVary(r) }).Updated(signals.Steady(c.Signals, again))
}

// isLive reports whether a reading is of running code, and not of the files that a service would start with.
func isLive(r signals.Reading) bool { return r.Kind != signals.NextStart }

// liveSignals returns the signals that worked before the last action, without those of some units.
// It may run beside Step, given a copy of the journal.
func (h *Executor) liveSignals(j *converge.Journal, ignored []string) signals.Readings {
	c, _ := h.comparisonFor(j.OrderedAction) // compareWith reports a damaged file
	if c == nil {
		return nil
	}
	return c.Signals.Where(func(r signals.Reading) bool { return isLive(r) && !slices.Contains(ignored, r.Unit) })
}

// examineSignals returns the signals that no longer work after the last action.
func (h *Executor) examineSignals(ctx context.Context, now time.Duration) (e evidence.Examination) {
	u, j, settings := h.hands.updating, &h.Journal.State, h.watchSettings()
	ignored := u.downs.Ignored()
	for _, o := range unexplainedOf(j) {
		ignored = append(slices.Clip(ignored), o.Unit)
	}
	before := h.liveSignals(j, ignored)
	if due := u.signals.Due(before, now, settings); len(due) > 0 {
		u.signals = u.signals.After(before, due, h.readSignals(ctx, h.queryAfter(j), due), now)
	}
	if u.signals.Overloaded() {
		since, _ := evidence.Disrupted(j)
		settings.Drains = h.Drains()
		before = u.signals.WithoutOverloaded(before, now-since, j.Update, settings)
	}
	e = e.WithSignals(before, u.signals.Last)
	if c, _ := h.comparisonFor(j.OrderedAction); c != nil && len(e.Wrong) > 0 {
		return e.Forgiving(before, u.signals.Last, c.BrokenSites, now-h.hands.probing, settings)
	}
	return e
}

// brokenSites returns the sites that give server errors before an undo.
func (h *Executor) brokenSites(ctx context.Context, j *converge.Journal, among signals.Readings) (sites []signals.Subject) {
	if !j.Desired.Packages.Undo {
		return nil
	}
	answers := among.Where(func(r signals.Reading) bool { return r.Kind == signals.Answer })
	for _, r := range h.readSignals(ctx, h.queryBefore(nil), answers) {
		if r.Relayed && r.State != signals.Works {
			sites = append(sites, r.Subject)
		}
	}
	return sites
}

// failingSignals returns the earlier, working readings of the signals that are troubles of the watch.
func (u *updating) failingSignals() signals.Readings {
	if failing := u.brokenSignals.Load(); failing != nil {
		return *failing
	}
	return nil
}

// watchSignals returns the signals that fail in rotation, as they were before and as they are now.
// A service that is not ready there is busy, or in someone's maintenance. It runs beside Step.
func (h *Executor) watchSignals(ctx context.Context, j *converge.Journal, s *watchState, ignored []string) (worked, failing signals.Readings) {
	// A later action's baseline lacks what an earlier one has broken.
	before := h.liveSignals(j, ignored).Updated(s.Failing)
	if !j.Watching() {
		before = s.Failing
	}
	q := h.queryAfter(j)
	q.InRotation = true
	failing, _ = signals.Compare(before, h.readSignals(ctx, q, before))
	return before.Where(func(r signals.Reading) bool { return failing.Has(r.Subject) }), failing
}

// signalFault returns the evidence about the failure of a signal. It may run beside Step.
func (h *Executor) signalFault(ctx context.Context, of converge.InstalledSet, symptom verdict.Symptom, readings signals.Readings) (f converge.Fault) {
	if symptom.Unit != "" {
		f = h.hands.Packages.ServiceFault(ctx, of, symptom.Unit)
		f.Service = "" // it runs, and need not be safe to restart
	}
	var files []string
	for _, r := range readings {
		if r.State != signals.Works && r.Observation().Symptom == symptom {
			files = append(files, r.Files...)
		}
		if r.Relayed && r.Observation().Symptom == symptom {
			f.Behind = append(f.Behind, r.Behind...)
		}
	}
	if owners := h.hands.Packages.PackagesOf(ctx, files); len(owners) > 0 {
		f.Owners, f.Libraries = owners, slices.Concat(f.Owners, f.Libraries)
	}
	return f
}
