package metrics

import (
	"context"
	"log/slog"
	"sync"

	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/reports"
)

// WatcherConfig is what a Watcher uses.
type WatcherConfig struct {
	Loop         loop.Writer
	Prometheus   *Store  // nil for none
	Alertmanager *Alerts // nil for none
	Unmanaged    Unmanaged
	Reports      *reports.Service
	FleetName    func() string
	Simulated    bool // the clock is virtual
	Clock        *clock.Clock
	Log          *slog.Logger
}

// Watcher asks Prometheus and Alertmanager about the rollouts, gives the readings to the gate, and silences drained hosts.
type Watcher struct {
	loop         loop.Writer
	prometheus   *Store
	alertmanager *Alerts
	unmanaged    Unmanaged
	reports      *reports.Service
	fleetName    func() string
	simulated    bool
	clock        *clock.Clock
	log          *slog.Logger

	silences silences
}

// NewWatcher returns a Watcher.
func NewWatcher(c WatcherConfig) *Watcher {
	return &Watcher{
		loop: c.Loop, prometheus: c.Prometheus, alertmanager: c.Alertmanager, unmanaged: c.Unmanaged, reports: c.Reports, fleetName: c.FleetName, simulated: c.Simulated,
		clock: c.Clock, log: c.Log,
	}
}

// Watch runs until ctx ends.
func (s *Watcher) Watch(ctx context.Context) {
	var wg sync.WaitGroup
	for _, job := range []func(context.Context){s.measure, s.measureErrorBudgets, s.keepSilences} {
		wg.Go(func() { task.Supervise(ctx, s.log, job) })
	}
	wg.Wait()
}
