package needs

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// Common is the part of a Situation that all hosts share.
type Common struct {
	Blocks     state.Blocks
	Advisories *advisory.Data
	CVEs       *cve.Lookup
	// Stopped is set during the emergency stop.
	Stopped bool
	// Now is the server's time. The wall clock is Ahead of it.
	Now   time.Time
	Ahead time.Duration

	subjects subjectCache
	compared unofferedCache
	// filters caches the results of filter. It may be nil.
	filters map[*Policy]*eligible.Filter
	// underway are the rollouts that may still change hosts.
	underway []*Rollout
}

// Fleet is a copy of all that decides needs, apart from the hosts.
type Fleet struct {
	Common
	Policies Policies
	// Patches has the newest first.
	Patches     map[kernel.ID][]*Patch
	acceptances []state.Acceptance
	// spares is set if a block spares some peer groups.
	spares bool
}

// FleetOf copies the state and the catalog.
func FleetOf(s *state.State, v *inventory.Inventory, now time.Time) *Fleet {
	common := Common{s.Blocks(), v.Updates.Advisories, v.CVEs, v.Stopped(), now, v.Basis(now).Calendar.Ahead, subjectCache{}, unofferedCache{}, map[*Policy]*eligible.Filter{}, rolloutsOf(s, v.Wall(now))}
	return &Fleet{common, PoliciesOf(s, v, now), patchesOf(s, v), s.Acceptances(), s.SparesGroups()}
}

func patchesOf(s *state.State, v *inventory.Inventory) map[kernel.ID][]*Patch {
	feeds := map[bundle.Digest][]string{}
	for name, f := range v.Feeds {
		for _, b := range f.Bundles {
			feeds[b.Digest] = append(feeds[b.Digest], name)
		}
	}
	out, reverts := map[kernel.ID][]*Patch{}, eligible.RevertsOf(s, v)
	for _, d := range slices.Backward(slices.SortedFunc(maps.Keys(v.Catalog), v.CompareBundles)) {
		e := v.Catalog[d]
		if e.Withdrawn {
			continue
		}
		p := &Patch{Digest: d, Manifest: e.Manifest, Feeds: feeds[d], Reverted: s.Reverted(d).Rollout != ""}
		if why := eligible.Unusable(s, v, d); why != "" {
			p.Unusable = Cause{Code: reason.BadTarget, Detail: why, Rollout: s.Reverted(d).Rollout, Attention: true}
		} else if revert, suspect := reverts.Suspect(d); suspect {
			p.Unusable = Cause{Code: reason.BadTarget, Detail: "live patch " + e.Manifest.Name + " " + revert.Clause(), Rollout: revert.Rollout, Attention: true}
		}
		out[e.Manifest.Kernel] = append(out[e.Manifest.Kernel], p)
	}
	return out
}

// Acceptance is an acceptance in force, with its selector.
type Acceptance struct {
	state.Acceptance
	Hosts fleet.Selector
}

// Acceptances returns those in force, the one that lasts longest first. It is too slow for the event loop.
func (f *Fleet) Acceptances() (out []*Acceptance) {
	for _, a := range f.acceptances {
		if sel, err := fleet.ParseSelector(a.Select); err == nil && f.Now.Before(a.Until) { // it was valid when it was stored
			out = append(out, &Acceptance{a, sel})
		}
	}
	slices.SortFunc(out, func(a, b *Acceptance) int { return cmp.Or(b.Until.Compare(a.Until), cmp.Compare(a.ID, b.ID)) })
	return out
}
