package replace

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/afloat-project/afloat/internal/host/drain"
)

// both is what HAProxy says of the old machine and the new one, all places together.
type both struct {
	counts
	oldOff, freshOff string // why no work goes there, "" if it may
	sessions         int    // that the new machine has
	share            float64
}

// look asks every HAProxy about both machines, and keeps the old one's weights before
// anything is changed.
func (r *Replacer) look(ctx context.Context, j *job) (both, error) {
	var b both
	var weights []int
	for n, pair := range j.Machine.HAProxy {
		old, fresh := pair.Servers()
		was, err := old.Traffic(ctx)
		if err != nil {
			return b, err
		}
		is, err := fresh.Traffic(ctx)
		if err != nil {
			return b, err
		}
		weights = append(weights, was.Weight)
		b.old = sum(b.old, was)
		b.fresh = sum(b.fresh, is)
		b.oldOff, b.freshOff = first(b.oldOff, old, was), first(b.freshOff, fresh, is)
		b.sessions += is.Sessions
		if n < len(j.Weights) && j.Weights[n] > 0 {
			b.share = max(b.share, float64(is.Weight)/float64(j.Weights[n]))
		}
	}
	if j.Weights != nil || len(weights) == 0 {
		return b, nil
	}
	j.Weights = weights
	if err := r.save(ctx, j); err != nil {
		j.Weights = nil
		return b, err
	}
	return b, nil
}

func sum(c Count, t drain.Traffic) Count {
	return Count{Answers: c.Answers + t.Answers, Errors: c.Errors + t.Errors}
}

// first keeps the first reason why a machine gets no work.
func first(already string, s drain.Server, t drain.Traffic) string {
	switch {
	case already != "":
		return already
	case t.Off != "":
		return fmt.Sprintf("%s is %s", s, t.Off)
	case t.Down != "":
		return fmt.Sprintf("HAProxy's health check of %s reports %s", s, t.Down)
	}
	return ""
}

// set gives the new machine a share of the work that the old one had.
func (r *Replacer) set(ctx context.Context, j *job, share float64) error {
	type weights struct{ fresh, old int }
	parts := make([]weights, len(j.Weights))
	for n, weight := range j.Weights { // all before the first is changed
		var err error
		if parts[n].fresh, parts[n].old, err = drain.Split(weight, share); err != nil {
			return err
		}
	}
	for n, pair := range j.Machine.HAProxy[:len(parts)] {
		old, fresh := pair.Servers()
		if err := fresh.SetWeight(ctx, parts[n].fresh); err != nil {
			return err
		}
		if err := old.SetWeight(ctx, parts[n].old); err != nil {
			return err
		}
	}
	j.share, j.since = share, time.Now()
	return nil
}

// shift takes the next step, or gives the work back.
func (r *Replacer) shift(ctx context.Context, j *job, o Order) (Progress, error) {
	if len(j.Machine.HAProxy) == 0 {
		return r.unshifted(ctx, j, o)
	}
	b, err := r.look(ctx, j)
	if err != nil {
		return Progress{}, err
	}
	if j.since.IsZero() { // also after a restart: what was seen before is gone
		j.share, j.since, j.from, j.at = b.share, time.Now(), b.counts, b.counts
	}
	if o.Dead && b.oldOff != "" && b.freshOff == "" { // there is nobody to compare with, and nothing to go back to
		if err := r.set(ctx, j, 1); err != nil {
			return Progress{}, err
		}
		return Progress{Says: "the old machine is down; replacement " + j.Machine.Name + " has its traffic"}, r.enter(ctx, j, leaving)
	}
	if o.Held != "" {
		if j.share > 0 {
			err = r.set(ctx, j, 0)
		}
		j.from, j.at = b.counts, b.counts
		return Progress{Says: "all traffic is back on the old machine: " + o.Held}, err
	}
	d := Next(o.Shift, Seen{Share: j.share, For: time.Since(j.since), NewOff: b.freshOff,
		Step: b.fresh.Since(j.at.fresh), New: b.fresh.Since(j.from.fresh), Old: b.old.Since(j.from.old)})
	switch {
	case d.Back:
		j.Failed = fmt.Sprintf("replacement %s failed at %s of the traffic, so all traffic is back on the old machine: %s", j.Machine.Name, percent(j.share), d.Why)
		if err := r.enter(ctx, j, undoing); err != nil {
			return Progress{}, err
		}
		return Progress{Says: j.Failed, Failed: true}, r.set(ctx, j, 0) // at once; undo sees to the rest
	case d.Done:
		return Progress{Go: true}, r.enter(ctx, j, leaving)
	case d.Share != j.share:
		if err := r.set(ctx, j, d.Share); err != nil {
			return Progress{}, err
		}
		j.at = b.counts
	}
	says := fmt.Sprintf("replacement %s has %s of the traffic", j.Machine.Name, percent(j.share))
	if d.Why != "" {
		says += ": " + d.Why
	}
	return Progress{Says: says}, nil
}

func percent(share float64) string { return fmt.Sprintf("%d%%", int(math.Round(share*100))) }

// giveBack gives the old machine all its work again, and waits until the new one has none
// left. It says what it waits for.
func (r *Replacer) giveBack(ctx context.Context, j *job) (string, error) {
	if len(j.Weights) == 0 {
		return "", nil
	}
	b, err := r.look(ctx, j)
	if err != nil {
		return "", err
	}
	if b.oldOff != "" && b.freshOff == "" && j.Failed == "" { // it had left already, and comes back
		return b.oldOff, nil
	}
	if j.idle.IsZero() {
		if err := r.set(ctx, j, 0); err != nil {
			return "", err
		}
		j.idle = time.Now()
	}
	if b.sessions > 0 && time.Since(j.idle) < patience {
		return "waiting for sessions on the new machine to end", nil
	}
	return "", nil
}
