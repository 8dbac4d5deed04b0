package remedy

import (
	"cmp"
	"maps"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// setbacks returns where the versions that some steps install have failed or were undone.
func (p *planner) setbacks(steps []*step) (all []api.FixSetback) {
	wanted := map[packages.Release]bool{}
	for _, s := range steps {
		for _, h := range s.hosts {
			for _, u := range p.pendingOn(h) {
				wanted[u.Release()] = wanted[u.Release()] || s.method.updates()
			}
		}
	}
	maps.DeleteFunc(wanted, func(_ packages.Release, installed bool) bool { return !installed })
	if len(wanted) == 0 {
		return nil
	}
	blocks := Blocks(p.Fleet, fleet.Selector{}, AddHostBlocks(nil, p.Fleet, p.Inventory.Hosts()))
	for _, release := range slices.Sorted(maps.Keys(wanted)) {
		had := len(all)
		for _, b := range blocks {
			if b.Name == string(release) && len(all) < had+maxNames {
				all = append(all, api.FixSetback{Version: b.Name, Hosts: cmp.Or(b.Host, b.Select), Rollout: b.Rollout, Reason: b.Reason})
			}
		}
		if symptom := claimed(p.State.Updates.Of(release)); symptom != "" && len(all) == had {
			all = append(all, api.FixSetback{Version: string(release), Reason: state.FirstLine(symptom)})
		}
	}
	return all
}

// claimed returns the symptom of a failure that no canary has cleared, under any policy, or "". t may be nil.
func claimed(t *state.TrackRecord) string {
	if t == nil {
		return ""
	}
	if t.Claims > 0 {
		return t.Symptom
	}
	for _, tester := range slices.Sorted(maps.Keys(t.Testers)) {
		if own := t.Testers[tester]; own.Claims > 0 {
			return own.Symptom
		}
	}
	return ""
}
