package reports

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/store"
)

const (
	// maxCalculations bounds the memory and processor time of concurrent reports.
	maxCalculations = 2
	// The summary of a fleet with more than smallFleet members may be summaryAge old.
	smallFleet = 2000
	summaryAge = 10 * time.Minute
	// Background work waits for at least saveEvery, and takes at most 1/idleFactor of the time, up to maxWait.
	saveEvery  = 30 * time.Second
	idleFactor = 100
	maxWait    = 5 * time.Minute
)

// Service belongs to the server that leads.
type Service struct {
	// Simulated marks every report as being of a simulated fleet. Set it before the first.
	Simulated bool

	files store.Files
	log   *slog.Logger
	// unavailable is why the stored history could not be read. Nothing is then saved or overwritten.
	unavailable error

	mu       sync.Mutex // guards observer; never held during I/O or a calculation
	observer *history.Observer

	saving sync.Mutex // held during a save, guards next
	next   int        // index of the checkpoint to replace

	calculating chan struct{}
	summary     atomic.Pointer[Totals]
	acceptances atomic.Pointer[[]state.AcceptanceEntry]
}

// Open reads the stored history, before the event loop starts. Patching does not depend on the
// history, so a failure is logged and returned by each report instead.
func Open(ctx context.Context, files store.Files, log *slog.Logger, f history.Fleet) *Service {
	s := &Service{files: files, log: log, calculating: make(chan struct{}, maxCalculations)}
	r, err := s.load(ctx, f.Now)
	if err != nil {
		log.Error("reports are unavailable", "err", err)
		s.unavailable, r = err, history.NewRecorder(f.Now) // needs are still followed, from now on
	}
	s.observer = history.NewObserver(r, f)
	s.SetAcceptances(f.State.AcceptanceHistory())
	return s
}

// record does nothing on a nil Service: the server replays its log before it opens the history.
func (s *Service) record(do func(*history.Observer)) {
	if s == nil || s.observer == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = task.Recover(s.log, func() { do(s.observer) }) // logged; a fault here must not stop rollouts
}

// Heard records a host's report. Like Decided, SweepStep and Gap, it is for the event loop.
func (s *Service) Heard(f history.Fleet, id fleet.HostID) {
	s.record(func(o *history.Observer) { o.Host(f, id) })
}

// Decided records a decision before it is applied.
func (s *Service) Decided(f history.Fleet, rec state.Record) {
	s.record(func(o *history.Observer) { o.Decided(f, rec) })
}

// SweepStep records that time has passed for some hosts, and reports whether more are due.
func (s *Service) SweepStep(f history.Fleet) (more bool) {
	s.record(func(o *history.Observer) { more = o.SweepStep(f) })
	return more
}

// Gap records that the server did not run between two times.
func (s *Service) Gap(from, until time.Time) {
	s.record(func(o *history.Observer) { o.Gap(from, until) })
}

// Lacking returns what a host lacks now.
func (s *Service) Lacking(id fleet.HostID) (l history.Lacking) {
	s.record(func(o *history.Observer) { l = o.Lacking(id) })
	return l
}

func (s *Service) snapshot() (*history.Snapshot, error) {
	if s.unavailable != nil {
		return nil, s.unavailable
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.observer.Snapshot(), nil
}

// calculate waits for its turn, and runs do on a snapshot with the days that the query needs.
func (s *Service) calculate(ctx context.Context, in func(now int64) api.ReportQuery, do func(*history.Snapshot, query) error) error {
	select {
	case s.calculating <- struct{}{}:
		defer func() { <-s.calculating }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	snap, err := s.snapshot()
	if err != nil {
		return err
	}
	q, err := parseQuery(in(snap.Now), snap.Now)
	if err != nil {
		return err
	}
	if err := s.loadDays(ctx, snap, q.since, q.until); err != nil {
		return err
	}
	return do(snap, q)
}

// Report answers a query. An invalid one is a *problem.RefusedError.
func (s *Service) Report(ctx context.Context, in api.ReportQuery) (r api.FleetReport, err error) {
	in.Select = scope.Of(ctx).Narrow(in.Select)
	err = s.calculate(ctx, func(int64) api.ReportQuery { return in }, func(snap *history.Snapshot, q query) (err error) {
		r, err = Calculate(ctx, snap, in)
		s.addAcceptances(&r, snap, q, scope.Of(ctx))
		r.Simulated = s.Simulated
		return err
	})
	return r, err
}

// Availability returns the time that the selected hosts were in rotation during a window that ends
// now, and the time in which at least one was. It ignores terms about facts that are not recorded,
// and hosts that have left the fleet: a dead machine must not use up the budget of the others.
func (s *Service) Availability(ctx context.Context, sel fleet.Selector, window time.Duration) (inRotation, service api.Availability, err error) {
	in := func(now int64) api.ReportQuery {
		return api.ReportQuery{Since: timeOf(now).Add(-min(window, api.MaxReportPeriod))}
	}
	err = s.calculate(ctx, in, func(snap *history.Snapshot, q query) error {
		q.selector = sel
		c := newCalculation(snap, q)
		c.dropFormerHosts()
		err := snap.Each(q.since, q.until, func(iv *history.Interval) {
			if iv.Kind.Down() && c.members[iv.Member].selected {
				c.addDowntime(iv)
			}
		})
		inRotation, service = c.inRotation(c.selected).availability(), c.service(c.selected, false).availability()
		return err
	})
	return inRotation, service, err
}

// Summary returns the default report on all hosts, which the caller must not change. That of a
// large fleet is calculated in the background.
func (s *Service) Summary(ctx context.Context) (api.FleetReport, error) {
	if scope.Of(ctx).Limited() {
		return s.Report(ctx, api.ReportQuery{})
	}
	t, err := s.Totals(ctx)
	return t.Report, err
}

// Totals is Summary with the sums over all groups of each budget.
func (s *Service) Totals(ctx context.Context) (Totals, error) {
	if r := s.summary.Load(); r != nil && r.Report.Total.Hosts > smallFleet {
		s.mu.Lock()
		now := s.observer.Now()
		s.mu.Unlock()
		if now.Sub(r.Report.Until) < summaryAge {
			return *r, nil
		}
	}
	return s.summarize(ctx)
}

func (s *Service) summarize(ctx context.Context) (t Totals, err error) {
	err = s.calculate(ctx, func(int64) api.ReportQuery { return api.ReportQuery{} }, func(snap *history.Snapshot, q query) (err error) {
		t, err = calculateTotals(ctx, snap, api.ReportQuery{})
		s.addAcceptances(&t.Report, snap, q, scope.Scope{})
		t.Report.Simulated = s.Simulated
		return err
	})
	if err == nil {
		s.summary.Store(new(t))
	}
	return t, err
}

// Run saves the history and renews the summary until ctx ends. It saves once more if the server
// stops in order: after any other cause, another server may be leading.
func (s *Service) Run(ctx context.Context) {
	if s.unavailable != nil {
		<-ctx.Done()
		return
	}
	for wait := saveEvery; ; {
		_, _ = s.summarize(ctx) // whoever asks for the summary gets the error
		if !task.Sleep(ctx, wait) {
			break
		}
		begun := time.Now()
		s.saveOrWarn(ctx)
		wait = min(max(saveEvery, idleFactor*time.Since(begun)), maxWait)
	}
	if task.Cause(ctx) == nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastSaveLimit)
		defer cancel()
		s.saveOrWarn(ctx)
	}
}
