package tally

import (
	"iter"

	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// Count is a Tally whose hosts are added in parts, between which the fleet may change.
type Count struct {
	counter *counter
	sum     Tally
	lacks   lackGroups
}

// CountProgress begins the count of Of.
func CountProgress(t *index.Moment, r *rollout.Rollout) *Count {
	return &Count{counter: newCounter(t, r, forProgress), lacks: lackGroups{}}
}

// CountCoverage begins the count of CoverageOf.
func CountCoverage(t *index.Moment, r *rollout.Rollout) *Count {
	return &Count{counter: newCounter(t, r, forCoverage), lacks: lackGroups{}}
}

// Add counts some hosts of t.Index. It does nothing if c is nil.
func (c *Count) Add(t *index.Moment, hosts iter.Seq2[int32, *index.Host]) {
	if c != nil {
		c.counter.t, c.counter.p = t, t.Planner(c.counter.r)
		c.counter.add(&c.sum, c.lacks, hosts)
	}
}

// Tally returns the sum.
func (c *Count) Tally() Tally { return c.counter.total(c.sum, c.lacks) }
