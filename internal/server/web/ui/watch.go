package ui

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/query"
	"github.com/afloat-project/afloat/internal/server/view"
)

const (
	sampleEvery      = 10 * time.Second
	maxSamples       = 600
	maxWatchedEvents = 200
	// auditDepth is how far back the audit log is read for the events of rollouts.
	auditDepth = 5000
	auditBatch = 500
	// forecastWait is how long a page waits for a forecast. A slower one appears with a live update.
	forecastWait = 25 * time.Millisecond
)

// Watcher follows the rollouts of a server. It is safe for concurrent use.
type Watcher struct {
	mu      sync.Mutex
	samples map[string][]view.Sample
	events  map[string][]view.Event

	forecasts view.Cache[explain.Status]

	reading sync.Mutex
	read    uint64 // the last audit record that was read
}

// newWatcher returns a Watcher that has seen nothing yet.
func newWatcher() *Watcher {
	return &Watcher{samples: map[string][]view.Sample{}, events: map[string][]view.Event{}}
}

// Run samples the rollouts until ctx ends.
func (w *Watcher) Run(ctx context.Context, s *server.Server) {
	ctx = edge.Background(ctx)
	for range wait.Poll(ctx, sampleEvery) {
		w.ReadAudit(ctx, s)
		current := map[string]view.Sample{}
		err := s.Inspect(ctx, func(st *state.State, _ *inventory.Inventory, now time.Time) {
			for _, r := range st.Rollouts() {
				sample := view.Sample{At: now}
				if e := r.Facts(now).Evidence; e != nil {
					sample.Score = e.E()
				}
				current[r.ID] = sample
			}
		})
		if err == nil {
			w.record(current)
		}
	}
}

// record adds a sample for each current rollout, and forgets the other rollouts.
func (w *Watcher) record(current map[string]view.Sample) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, sample := range current {
		w.samples[id] = view.AddSample(w.samples[id], sample, maxSamples)
	}
	gone := func(id string) bool { _, ok := current[id]; return !ok && w.samples[id] != nil }
	maps.DeleteFunc(w.events, func(id string, _ []view.Event) bool { return gone(id) })
	maps.DeleteFunc(w.samples, func(id string, _ []view.Sample) bool { return gone(id) })
}

// Current reports whether a rollout existed and was not archived at the last sample.
func (w *Watcher) Current(id string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.samples[id] != nil
}

// History returns copies of a rollout's samples and events.
func (w *Watcher) History(id string) ([]view.Sample, []view.Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.samples[id]), slices.Clone(w.events[id])
}

// ReadAudit takes the events of rollouts from the new audit records. It does not wait for another
// reader, and after an error the next call continues.
func (w *Watcher) ReadAudit(ctx context.Context, s *server.Server) {
	if !w.reading.TryLock() {
		return
	}
	defer w.reading.Unlock()
	head := s.AuditHead().Seq
	for w.read = max(w.read, head-min(head, auditDepth)); w.read < head; {
		records, err := s.Audit(ctx, w.read, int(min(auditBatch, head-w.read)))
		if err != nil || len(records) == 0 {
			return
		}
		w.mu.Lock()
		for _, r := range records {
			if e, ok := view.EventOf(r.Entry); ok {
				all := append(w.events[r.Target], e)
				w.events[r.Target] = all[max(0, len(all)-maxWatchedEvents):]
			}
		}
		w.mu.Unlock()
		w.read = records[len(records)-1].Seq
	}
}

// AddForecasts adds the ETA and the outlook of the reboot debt to a status. They take seconds in a
// large fleet, so they are computed in the background.
func (w *Watcher) AddForecasts(ctx context.Context, s *server.Server, st *explain.Status) {
	if !st.Current || st.Phase.Ending() || st.Phase == rollout.PhaseComplete && st.Then == "" { // nothing is left to forecast
		return
	}
	id, phase, rule, done := st.ID, st.Phase, st.HoldRule, make(chan struct{})
	applies := func(f explain.Status) bool { return f.Phase == phase && f.HoldRule == rule }
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(edge.Background(context.WithoutCancel(ctx)), time.Minute)
		defer cancel()
		_, _ = w.forecasts.Get(id, applies, func() (explain.Status, error) { // after an error, the page keeps the last ETA
			f, _, _, err := s.Follow(ctx, id, query.Nobody)
			return f, err
		})
	}()
	wait.For(ctx, done, forecastWait)
	if f := w.forecasts.Last(id); applies(f) {
		st.ETA, st.Debt, st.Times = f.ETA, f.Debt, f.Times
	}
}
