package alone

import (
	"context"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Executor is how a run changes its host. Scenarios give it a simulated one, on a virtual clock.
// The methods without a comment are those of executor.Executor.
type Executor interface {
	// State returns the host's journal.
	State() *converge.Journal
	// Begin forgets what earlier orders have observed, and sets how long the next one is watched. Rest ends it.
	Begin(watch time.Duration)
	Rest()
	OfferPackages(d wire.Desired, set *packages.Set) error
	Record(ctx context.Context, records ...converge.Record) error
	Step(ctx context.Context) (converge.Action, error)
	Finish(ctx context.Context, a converge.Action)
	Backoff(a converge.Action) time.Duration

	Observe(j converge.Journal) (converge.Observed, time.Duration)
	Stopped() bool
	Drains() bool
	FailsChecks(ctx context.Context, all wire.HealthChecks) bool
	Services(ctx context.Context, since time.Time) ([]restart.Service, error)
	AwaitHealthyBoot(ctx context.Context, checks wire.HealthChecks, services []string) error
	// Transaction returns what an install order has changed.
	Transaction(of converge.InstalledSet) (pkgmgr.Transaction, error)

	// Now and Sleep are the clock for time limits. Unlike Host.Now, it never stands still.
	Now() time.Time
	Sleep(ctx context.Context, d time.Duration) error
}

func (h Host) newExecutor() Executor {
	if h.Executor != nil {
		return h.Executor
	}
	return &hostExecutor{executor.NewRunner(h.Options), h.Options}
}

// hostExecutor is the Executor of a real host.
type hostExecutor struct {
	*executor.Executor
	options executor.Options
}

func (e *hostExecutor) State() *converge.Journal { return &e.Journal.State }

func (e *hostExecutor) Begin(watch time.Duration) {
	options := e.options
	options.Limits.Proven = watch
	next := executor.NewRunner(options)
	next.Journal, e.Executor = e.Journal, next
}

func (e *hostExecutor) Transaction(of converge.InstalledSet) (pkgmgr.Transaction, error) {
	return e.options.Packages.Transaction(of)
}

func (*hostExecutor) Now() time.Time { return time.Now() }

func (*hostExecutor) Sleep(ctx context.Context, d time.Duration) error { return wait.Sleep(ctx, d) }
