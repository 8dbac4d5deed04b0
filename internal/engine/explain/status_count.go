package explain

import (
	"iter"
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// StatusCount is what the status of one rollout says of its hosts. They are added in parts, between which
// the fleet may change. The zero value is ready to use.
type StatusCount struct {
	// rollout had this phase and result when the count began.
	rollout *rollout.Rollout
	phase   rollout.Phase
	result  *rollout.Result

	// progress and coverage are nil if the status does not need them.
	progress, coverage *tally.Count
	unbound            *plan.UnboundCount
	unfit              map[eligible.Kind]int
	deferred           bool
}

// Add counts the next part of the inventory's hosts.
func (c *StatusCount) Add(s *state.State, v *index.View, id string, part []fleet.HostID, now time.Time) {
	r := s.Rollout(id)
	if r == nil || r.Phase.Ending() {
		return
	}
	t := v.Read(s, now)
	if c.rollout == nil {
		c.begin(t, r, r.Result)
	}
	if c.fits(r) {
		c.add(t, t.Index.Among(part))
	}
}

// fits reports whether the count can be used. A result that is about to be taken must agree with it exactly.
func (c *StatusCount) fits(r *rollout.Rollout) bool {
	return c.rollout == r && c.phase == r.Phase && c.result == r.Result && !r.AwaitsResult()
}

func (c *StatusCount) begin(t *index.Moment, r *rollout.Rollout, result *rollout.Result) {
	*c = StatusCount{rollout: r, phase: r.Phase, result: result, unbound: plan.CountUnbound(r.Policy)}
	if result == nil || result.State == rollout.StateIncomplete {
		c.progress = tally.CountProgress(t, r)
	}
	if result != nil {
		c.coverage = tally.CountCoverage(t, r)
	}
}

func (c *StatusCount) add(t *index.Moment, hosts iter.Seq2[int32, *index.Host]) {
	c.progress.Add(t, hosts)
	c.coverage.Add(t, hosts)
	p := t.Planner(c.rollout)
	for i, x := range hosts {
		if !x.Gone {
			c.unbound.Add(x.Status.Labels)
		}
		switch b := p.Blocks[i]; {
		case b == nil:
		case p.Deferred(i):
			c.deferred = true
		case c.unfit == nil:
			c.unfit = map[eligible.Kind]int{b.Kind: 1}
		default:
			c.unfit[b.Kind]++
		}
	}
}

func (c *StatusCount) unboundNotes() []string {
	notes := []string{}
	for _, u := range c.unbound.List() {
		notes = append(notes, u.String())
	}
	return notes
}
