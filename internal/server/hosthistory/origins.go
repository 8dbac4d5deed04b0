package hosthistory

import (
	"cmp"
	"maps"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

const (
	maxOrigins  = 2000
	maxReverts  = 100  // of one rollout
	maxSelector = 4000 // bytes; with a longer one, a rollout counts as covering the whole fleet
	// byServer has asked for the reverts that no operator has.
	byServer = "afloat"
)

// origins keeps what the engine's state does not: who asked for reverts, and who started the rollouts that have retired.
type origins struct {
	ByRollout       map[string]origin `json:"rollouts"`
	revision, saved int
}

type origin struct {
	Policy   string `json:"policy,omitempty"`
	By       string `json:"by,omitempty"`
	Selector string `json:"select,omitempty"`
	// Reverts are oldest first. The list is replaced, never changed.
	Reverts []revert `json:"reverts,omitempty"`
}

type revert struct {
	// Seq is that of the log record, which a start may replay.
	Seq uint64 `json:"seq"`
	By  string `json:"by"`
	// Sources is empty for the whole rollout.
	Sources []string `json:"sources,omitempty"`
}

// of returns the origin of a rollout, which is zero if that is unknown.
func (o *origins) of(s *state.State, id string) origin {
	known := o.ByRollout[id]
	if r := s.Rollout(id); r != nil {
		known.Policy, known.By, known.Selector = r.Policy.Name, r.By, r.Policy.Select.String()
	}
	if len(known.Selector) > maxSelector {
		known.Selector = ""
	}
	return known
}

func (o *origins) put(id string, x origin, reverts ...revert) {
	all := slices.Concat(x.Reverts, reverts)
	slices.SortFunc(all, func(a, b revert) int { return cmp.Compare(a.Seq, b.Seq) })
	all = slices.CompactFunc(all, func(a, b revert) bool { return a.Seq == b.Seq })
	x.Reverts = all[max(0, len(all)-maxReverts):]
	if o.ByRollout[id] = x; len(o.ByRollout) > maxOrigins {
		byNumber := func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }
		delete(o.ByRollout, slices.MinFunc(slices.Collect(maps.Keys(o.ByRollout)), byNumber))
	}
}

func (o *origins) merge(stored origins) {
	for id, x := range stored.ByRollout {
		o.put(id, x, o.ByRollout[id].Reverts...)
	}
}

// decided takes in a record before it is applied.
func (o *origins) decided(s *state.State, rec state.Record) {
	note := func(id string, reverts ...revert) {
		o.put(id, o.of(s, id), reverts...)
		o.revision++
	}
	for _, id := range rec.Retires {
		note(id)
	}
	for _, c := range rec.Changes {
		if c.Phase == rollout.PhaseReverting && c.By != "" {
			note(c.Rollout, revert{Seq: rec.Seq, By: byServer + " (stop rule " + string(c.By) + ")"})
		}
	}
	if c := rec.Command; c != nil && c.Verb == state.Revert {
		r := revert{Seq: rec.Seq, By: c.By}
		for _, release := range c.Releases {
			r.Sources = append(r.Sources, release.Source())
		}
		note(c.Rollout, r)
	}
}

// revertedBy returns who last asked for some items to be taken back.
func (o origin) revertedBy(items []api.HistoryItem) string {
	for _, r := range slices.Backward(o.Reverts) {
		named := func(x api.HistoryItem) bool { return slices.Contains(r.Sources, cmp.Or(x.Source, x.Name)) }
		if len(r.Sources) == 0 || slices.ContainsFunc(items, named) {
			return r.By
		}
	}
	return byServer
}
