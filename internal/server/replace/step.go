package replace

import (
	"context"
	"fmt"
	"time"
)

// step does what comes next. o is the order, nil if it is open no more.
func (r *Replacer) step(ctx context.Context, j *job, o *Order) (Progress, error) {
	if err := r.Lease.Check(ctx); err != nil {
		return Progress{}, fmt.Errorf("check that this server is the leader: %w", err)
	}
	if o != nil && o.Heir != "" {
		j.Heir = o.Heir
	}
	if o == nil {
		switch j.Stage {
		case making, shifting, leaving:
			if err := r.enter(ctx, j, undoing); err != nil {
				return Progress{}, err
			}
		}
	}
	switch j.Stage {
	case making:
		return r.make(ctx, j, *o)
	case shifting:
		return r.shift(ctx, j, *o)
	case leaving:
		return r.leave(ctx, j, *o)
	case following:
		return r.succeed(ctx, j, o)
	case retiring:
		return r.retire(ctx, j)
	case undoing:
		return r.undo(ctx, j)
	}
	if o == nil {
		return Progress{}, r.forget(ctx, j)
	}
	return Progress{Says: j.Failed, Failed: true}, nil
}

// enter begins a stage.
func (r *Replacer) enter(ctx context.Context, j *job, s stage) error {
	was := j.Stage
	j.Stage = s
	err := r.save(ctx, j)
	if err != nil {
		j.Stage = was
	}
	return err
}

// make has the provider make the new machine, and waits until it has joined.
func (r *Replacer) make(ctx context.Context, j *job, o Order) (Progress, error) {
	if j.Machine.Name == "" {
		if o.Held != "" {
			return Progress{Says: "replacement not created yet: " + o.Held}, nil
		}
		if err := r.Fleet.Progress(ctx, Progress{Request: j.ID, Host: j.Host.ID, Says: "creating the replacement machine"}); err != nil {
			return Progress{}, err
		}
		if err := r.save(ctx, j); err != nil { // what is made from now on has to be found again
			return Progress{}, err
		}
		join, err := r.Fleet.Invite(ctx, o)
		if err != nil {
			return Progress{}, err
		}
		request := o.Request
		request.Join = &join
		err = r.call(ctx, func(ctx context.Context) (err error) { j.Machine, err = r.Provider.Create(ctx, request); return err })
		if err != nil {
			j.Machine = Machine{}
			return Progress{}, err
		}
		if err := r.save(ctx, j); err != nil {
			return Progress{}, err
		}
	}
	if j.Heir == "" {
		return Progress{Says: fmt.Sprintf("waiting for replacement %s to join", j.Machine.Name)}, nil
	}
	if !o.Up {
		return Progress{Says: fmt.Sprintf("waiting for the first report from replacement %s", j.Machine.Name)}, nil
	}
	return Progress{Says: "replacement " + j.Machine.Name + " has joined"}, r.enter(ctx, j, shifting)
}

// leave lets the old machine leave rotation, with all that its owner's hooks do then.
func (r *Replacer) leave(ctx context.Context, j *job, o Order) (Progress, error) {
	if o.Left || o.Dead {
		if err := r.alive(ctx, j); err != nil {
			return Progress{}, err
		}
		return Progress{Says: "the old machine is out of rotation", Go: true}, r.enter(ctx, j, following)
	}
	return Progress{Says: fmt.Sprintf("replacement %s is in service; draining the old machine", j.Machine.Name), Go: true}, nil
}

// succeed gives the new machine the old one's place. An order that is called off at this
// moment is carried back.
func (r *Replacer) succeed(ctx context.Context, j *job, o *Order) (Progress, error) {
	done, err := r.Fleet.Succeed(ctx, j.Host.ID, j.Heir)
	switch {
	case err != nil:
		return Progress{Go: true}, err
	case done:
		return Progress{Go: true}, r.enter(ctx, j, retiring)
	case o == nil:
		return Progress{}, r.enter(ctx, j, undoing)
	}
	return Progress{Go: true, Says: "the replacement is taking over the old machine's labels and mode"}, nil
}

// retire has the old machine taken away.
func (r *Replacer) retire(ctx context.Context, j *job) (Progress, error) {
	err := r.call(ctx, func(ctx context.Context) error {
		if err := r.alive(ctx, j); err != nil {
			return err
		}
		return r.Provider.Retire(ctx, j.Request)
	})
	if err != nil {
		return Progress{}, err
	}
	if err := r.Fleet.Dismiss(ctx, j.Host.ID, "replaced by "+j.Machine.Name); err != nil {
		return Progress{}, err
	}
	return Progress{}, r.forget(ctx, j)
}

// patience is how long sessions may go on at a machine that is taken away since it was not
// good enough.
const patience = time.Minute

// undo gives all work back to the old machine, and has the new one taken away.
func (r *Replacer) undo(ctx context.Context, j *job) (Progress, error) {
	p := Progress{Says: j.Failed, Failed: j.Failed != ""}
	waits, err := r.giveBack(ctx, j)
	if err != nil {
		return p, err
	}
	if waits != "" {
		return p, nil
	}
	if err := r.call(ctx, func(ctx context.Context) error { return r.Provider.Discard(ctx, j.Request) }); err != nil {
		return p, err
	}
	if err := r.Fleet.Uninvite(ctx, j.ID); err != nil {
		return p, err
	}
	if j.Heir == "" { // it may have joined since nobody asked for it any more
		if j.Heir, err = r.Fleet.Heir(ctx, j.ID); err != nil {
			return p, err
		}
	}
	if j.Heir != "" {
		if err := r.Fleet.Dismiss(ctx, j.Heir, "cancelled as the replacement for "+j.Host.Name+", which stays in service"); err != nil {
			return p, err
		}
	}
	return p, r.enter(ctx, j, undone)
}

// alive comes before each step that takes something from the old machine.
func (r *Replacer) alive(ctx context.Context, j *job) error {
	if err := r.Fleet.Answers(ctx, j.Heir); err != nil {
		return fmt.Errorf("keeping the old machine: replacement %s is not responding: %w", j.Machine.Name, err)
	}
	return nil
}

// unshifted lets the old machine leave where the provider sees to the work.
func (r *Replacer) unshifted(ctx context.Context, j *job, o Order) (Progress, error) {
	if o.Held != "" {
		return Progress{Says: "replacement " + j.Machine.Name + " is waiting: " + o.Held}, nil
	}
	if err := r.alive(ctx, j); err != nil {
		return Progress{}, err
	}
	return Progress{}, r.enter(ctx, j, leaving)
}
