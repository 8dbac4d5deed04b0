package sim

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// checkSets tests the hosts' packages against a record. No host is told to install an update that
// was blocked or that an operator reverted, and none counts as reverted while it has the rollout's packages.
func (c *checker) checkSets(rec state.Record) {
	for _, m := range rec.Moves {
		r := c.w.state.Rollout(m.Rollout)
		if r == nil || len(r.Sets) == 0 {
			continue
		}
		for _, id := range m.Hosts {
			if i, known := c.w.index[id]; known && m.To == rollout.Reverted && c.w.hosts[i].hasSet(r) {
				c.w.fail("host %s counts as reverted in rollout %s, but has its packages", id, r.ID)
			}
		}
		if m.To != rollout.Admitted || m.Act == nil {
			continue
		}
		sets := r.AllSets()
		if m.Carry != nil {
			sets = append(sets[:len(sets):len(sets)], *m.Carry)
		}
		for _, release := range m.Act.Pick.In(sets).Releases() {
			if c.blocked[release] {
				c.w.fail("rollout %s installs the blocked update %s", r.ID, release)
			}
			c.checkRuling(r, m, release)
		}
	}
	c.noteBlocks(rec)
}

// checkRuling tests an admission against a verdict that binds the host's peer group. A proven fault
// reaches no further host of a group that has failed. Other hosts get the update only as its canary.
func (c *checker) checkRuling(r *rollout.Rollout, m state.Move, release packages.Release) {
	bad, ruled := c.w.state.Ruled(r, release)
	if !ruled || !bad.Ruling.Binds(m.Act.Peers) {
		return
	}
	proven := bad.Ruling.Evidence.Verdict() == verdict.AtFault && !bad.Ruling.Lone
	switch {
	case proven && slices.Contains(bad.Ruling.Failed, m.Act.Peers):
		c.w.fail("rollout %s installs the update %s, which is at fault", r.ID, release)
	case len(m.Hosts) > 1 || !slices.Contains(m.Trial, release):
		c.w.fail("rollout %s installs the blocked update %s without a trial", r.ID, release)
	}
}

func (c *checker) noteBlocks(rec state.Record) {
	var blocked []packages.Release
	switch cmd := rec.Command; {
	case len(rec.Acquittals) > 0:
		clear(c.blocked)
	case cmd == nil:
	case cmd.Verb == state.Allow:
		clear(c.blocked)
	case cmd.Verb == state.Withdraw:
		blocked = cmd.Releases
	case cmd.Verb == state.Revert && len(cmd.Releases) == 0:
		if r := c.w.state.Rollout(cmd.Rollout); r != nil && r.TakenAny() {
			blocked = r.Releases()
		}
	}
	for _, release := range blocked {
		c.blocked[release] = true
	}
	for _, e := range rec.Updates {
		if e.Kind == state.UpdateBlocked && e.Ruling == nil {
			c.blocked[e.Release] = true
		}
	}
}
