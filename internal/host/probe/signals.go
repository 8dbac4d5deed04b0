package probe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/host/answer"
	"github.com/afloat-project/afloat/internal/host/wayin"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// checker takes the readings of one kind of check. It makes only requests that change nothing, and that cannot get the host banned.
type checker interface {
	// Find returns the subjects on this host, without a state. It sends nothing to a service.
	Find(ctx context.Context, q signals.Query) (signals.Readings, error)
	// Read returns a new reading for each of some earlier ones. One that it cannot take is signals.Unknown.
	Read(ctx context.Context, q signals.Query, earlier signals.Readings) signals.Readings
}

// checkerOf is a kind of check with its checker.
type checkerOf struct {
	kind signals.Kind
	checker
}

// checkers returns the checkers that the administrator has not turned off.
func (h *Host) checkers(q signals.Query) []checkerOf {
	if h.Bare {
		return nil
	}
	all := []checkerOf{
		{signals.NextStart, nextStart{h}},
		{signals.Answer, &answer.Checker{Root: h.Root, MayBeLost: excused}},
		{signals.WayIn, wayin.Checker{Root: h.Root, Ask: h.Ask, ReadOnly: h.ReadOnly, Passes: &h.logins}},
		{signals.Workloads, h.workloads()},
	}
	return slices.DeleteFunc(all, func(c checkerOf) bool { return q.Skip.HasKind(c.kind) })
}

const (
	// maxSubjects bounds the readings of one kind.
	maxSubjects = 256
	// signalsLimit is the time for one reading of everything.
	signalsLimit = time.Minute
)

// FindSignals returns what can be checked on this host. After an error, it lacks the kinds that could not be read.
func (h *Host) FindSignals(ctx context.Context, q signals.Query) (signals.Readings, error) {
	return h.eachChecker(ctx, q, func(ctx context.Context, c checkerOf) (signals.Readings, error) {
		found, err := c.Find(ctx, q)
		found = found.Where(func(r signals.Reading) bool { return !q.Skip.Has(r.Subject) })
		return found[:min(len(found), maxSubjects)], err
	})
}

// ReadSignals takes some readings again.
func (h *Host) ReadSignals(ctx context.Context, q signals.Query, earlier signals.Readings) signals.Readings {
	all, _ := h.eachChecker(ctx, q, func(ctx context.Context, c checkerOf) (signals.Readings, error) {
		own := earlier.Where(func(r signals.Reading) bool { return r.Kind == c.kind && !q.Skip.Has(r.Subject) })
		if len(own) == 0 {
			return nil, nil
		}
		return c.Read(ctx, q, own), nil
	})
	return all
}

// eachChecker runs f for all checkers at the same time, and joins the results.
func (h *Host) eachChecker(ctx context.Context, q signals.Query, f func(context.Context, checkerOf) (signals.Readings, error)) (signals.Readings, error) {
	ctx, cancel := context.WithTimeout(ctx, signalsLimit)
	defer cancel()
	checkers := h.checkers(q)
	found, errs := make([]signals.Readings, len(checkers)), make([]error, len(checkers))
	var running sync.WaitGroup
	for i, c := range checkers {
		running.Go(func() {
			if found[i], errs[i] = f(ctx, c); errs[i] != nil {
				errs[i] = fmt.Errorf("signal %s: %w", c.kind, errs[i])
			}
		})
	}
	running.Wait()
	return slices.Concat(found...), errors.Join(errs...)
}
