package replace

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Order is a host that a rollout wants replaced.
type Order struct {
	Request
	Shift policy.Shift
	Held  string       // why the rollout does not go on now, "" if it does
	Left  bool         // the host has left rotation, and waits to be taken away
	Dead  bool         // it is silent, and will leave no more
	Heir  fleet.HostID // the new machine once it has joined
	Up    bool         // its agent has reported
}

// Progress is how far a replacement is.
type Progress struct {
	Request string
	Host    fleet.HostID
	Says    string
	Go      bool // the host may leave: the new machine does its work
	Failed  bool // it will not be replaced; Says is why
}

// Fleet is where the orders come from, and who the hosts are. *server.Server is one.
type Fleet interface {
	// Replacements are all orders that are open.
	Replacements(ctx context.Context) ([]Order, error)
	// Invite is by which the new machine joins. It gets no place in the fleet by that.
	Invite(ctx context.Context, o Order) (Join, error)
	// Progress tells the fleet how far a replacement is.
	Progress(ctx context.Context, p Progress) error
	// Succeed gives a new machine the place of a host. It says whether that is so yet.
	Succeed(ctx context.Context, old, heir fleet.HostID) (bool, error)
	// Heir is the machine that has joined by a request's invitation, "" for none.
	Heir(ctx context.Context, request string) (fleet.HostID, error)
	// Answers fails unless a machine's agent answers now.
	Answers(ctx context.Context, id fleet.HostID) error
	// CheckBrake fails while everything is stopped.
	CheckBrake() error
	// Uninvite makes the invitations of a request worthless.
	Uninvite(ctx context.Context, request string) error
	// Dismiss takes a machine's identity away.
	Dismiss(ctx context.Context, id fleet.HostID, reason string) error
}

// Lease is the right to act, and keeps what was begun for whoever has it next. *store.Lease is one.
type Lease interface {
	// Check fails unless it still holds, and so do the others.
	Check(ctx context.Context) error
	TakeJobs(ctx context.Context) (map[string][]byte, error)
	KeepJob(ctx context.Context, id string, data []byte) error
	EndJob(ctx context.Context, id string) error
}

// Replacer carries out the orders of a fleet.
type Replacer struct {
	Fleet    Fleet
	Provider Program
	Lease    Lease
	Log      *slog.Logger
	// Every is how often it looks at each replacement, 1 s if it is 0.
	Every time.Duration

	open atomic.Pointer[map[string]Order] // as of the last look
	// calls are those of the provider that are under way. Its quota is not without end.
	calls chan struct{}
}

const (
	maxCalls = 16
	// again is how many looks a provider is left alone after it has failed.
	again = 10
)

// call asks the provider for something, when it is not busy with others.
func (r *Replacer) call(ctx context.Context, ask func(context.Context) error) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case r.calls <- struct{}{}:
	}
	defer func() { <-r.calls }()
	if err := errors.Join(r.Lease.Check(ctx), r.Fleet.CheckBrake()); err != nil { // the wait may have been long
		return err
	}
	return ask(ctx)
}

// Run goes on until ctx ends.
func (r *Replacer) Run(ctx context.Context) {
	if r.Every == 0 {
		r.Every = time.Second
	}
	r.calls = make(chan struct{}, maxCalls)
	begun, err := r.begun(ctx)
	for ; err != nil && ctx.Err() == nil; begun, err = r.begun(ctx) {
		r.Log.Warn("cannot load unfinished replacements; retrying before new ones start", "err", err)
		wait(ctx, time.After(r.Every))
	}
	var jobs sync.WaitGroup
	defer jobs.Wait()
	followed := map[string]bool{} // each once: an order that is over may have been open at the last look
	tick := time.NewTicker(r.Every)
	defer tick.Stop()
	for ; ctx.Err() == nil; wait(ctx, tick.C) {
		orders, err := r.Fleet.Replacements(ctx)
		if err != nil {
			r.Log.Warn("cannot list pending replacements", "err", err)
			continue
		}
		open := map[string]Order{}
		for _, o := range orders {
			open[o.ID] = o
		}
		r.open.Store(&open)
		for id, o := range open {
			if begun[id] == nil && !followed[id] {
				begun[id] = &job{Request: o.Request}
			}
		}
		for id, j := range begun {
			followed[id] = true
			jobs.Go(func() { r.follow(ctx, j) })
		}
		clear(begun)
	}
}

func wait(ctx context.Context, next <-chan time.Time) {
	select {
	case <-ctx.Done():
	case <-next:
	}
}

// follow takes one step after the other until the replacement is over.
func (r *Replacer) follow(ctx context.Context, j *job) {
	tick := time.NewTicker(r.Every)
	defer tick.Stop()
	said := Progress{}
	for ; ctx.Err() == nil; wait(ctx, tick.C) {
		var o *Order
		if found, ok := (*r.open.Load())[j.ID]; ok {
			o = &found
		}
		p, err := r.step(ctx, j, o)
		if ctx.Err() != nil || err == nil && j.Stage == over {
			return
		}
		if err != nil {
			p.Says = err.Error()
		}
		if err != nil && j.Stage != shifting {
			tick.Reset(again * r.Every)
		} else {
			tick.Reset(r.Every)
		}
		p.Request, p.Host = j.ID, j.Host.ID
		if p != said {
			r.Log.Info("replacement progress", "host", j.Host.Name, "request", j.ID, "stage", j.Stage, "says", p.Says)
		}
		if said = p; o != nil {
			if err := r.Fleet.Progress(ctx, p); err != nil {
				r.Log.Warn("cannot record a replacement's progress", "err", err)
			}
		}
	}
}
