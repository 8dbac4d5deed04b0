package sim

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// checkSets tests the hosts' packages against a record. No host is told to install a set that was
// reverted, and none counts as reverted while it has the set.
func (c *checker) checkSets(rec state.Record) {
	for _, m := range rec.Moves {
		r := c.w.state.Rollout(m.Rollout)
		if r == nil || len(r.Sets) == 0 {
			continue
		}
		for _, id := range m.Hosts {
			if h := &c.w.hosts[c.w.index[id]]; m.To == rollout.Reverted && h.hasSet(r) {
				c.w.fail("host %s counts as reverted in rollout %s, but has its packages", id, r.ID)
			}
		}
		if m.To != rollout.Admitted {
			continue
		}
		for _, old := range c.w.state.Rollouts() {
			if old.Phase == rollout.PhaseReverted && old.TakenAny() && len(old.Sets) > 0 && slices.Equal(old.Sets[0].Packages, r.Sets[0].Packages) {
				c.w.fail("rollout %s installs the packages that rollout %s reverted", r.ID, old.ID)
			}
		}
	}
}
