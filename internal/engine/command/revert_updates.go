package command

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// MaxNamedPackages keeps the record of a revert small.
const MaxNamedPackages = 100

// namePackages finds the updates that a revert names. It leaves c.Releases empty if they are all of a
// rollout that can be reverted as a whole.
func namePackages(s *state.State, v *inventory.Inventory, r *rollout.Rollout, c *state.Command) error {
	c.Releases = nil
	switch {
	case len(r.Sets) == 0:
		return refuse(reason.InvalidRequest, c.Verb, AboutTarget, "rollout %s does not update packages, so it can be reverted only as a whole", r.ID)
	case len(c.Packages) > MaxNamedPackages:
		return refuse(reason.InvalidRequest, c.Verb, "", "too many packages: %d (limit: %d)", len(c.Packages), MaxNamedPackages)
	}
	byName := map[string][]packages.Release{}
	for _, set := range r.AllSets() {
		for _, e := range set.Entries() {
			if !e.Dependency {
				for _, name := range []string{e.Name, e.String(), e.Release.Source(), string(e.Release)} {
					byName[name] = append(byName[name], e.Release)
				}
			}
		}
	}
	var named []packages.Release
	for _, name := range c.Packages {
		if byName[name] == nil {
			return &RefusedError{Code: reason.NotFound, Verb: c.Verb, Subject: AboutTarget, Reason: fmt.Sprintf("rollout %s does not update %.80q", r.ID, name),
				Hint: cmp.Or(nearest.Name(name, slices.Sorted(maps.Keys(byName))), `run "afloat rollout status `+r.ID+`" to list its packages`)}
		}
		named = append(named, byName[name]...)
	}
	named = slices.Compact(slices.Sorted(slices.Values(named)))
	if c.Select != "" {
		return nameHosts(s, v, r, c, named)
	}
	if !r.Phase.CanGo(rollout.PhaseReverting) {
		c.Releases = named
		return nil
	}
	if len(r.Carried) == 0 && slices.Equal(named, r.Releases()) && checkUndo(s, v, r, nil) == nil {
		return nil
	}
	if slices.ContainsFunc(v.Hosts(), func(id fleet.HostID) bool { return s.Decided(id).HasWholeSet(r) }) {
		return refuse(reason.InvalidState, c.Verb, AboutPhase, "an earlier release of afloat installed rollout %s, so it can be reverted only as a whole; name the package afterwards to unblock the others", r.ID)
	}
	c.Releases = named
	return checkUndo(s, v, r, named)
}

// checkUndo refuses a revert that later rollouts would defeat, because they have updated the same
// packages again. A revert of only some updates is refused if no host could undo them.
func checkUndo(s *state.State, v *inventory.Inventory, r *rollout.Rollout, only []packages.Release) error {
	var defeated []fleet.HostID
	by, sources, able, conflicts := map[string]bool{}, map[string]bool{}, 0, state.NewConflicts(s, r, only)
	for _, id := range v.Hosts() {
		c := conflicts.Of(s.Decided(id))
		if c.Later == "" {
			able += len(c.Releases)
			continue
		}
		defeated, by[c.Later], sources[c.Source] = append(defeated, id), true, true
	}
	if len(defeated) == 0 || only != nil && able > 0 {
		return nil
	}
	later := slices.DeleteFunc(slices.Clone(s.RolloutIDs), func(id string) bool { return !by[id] })
	slices.Reverse(later)
	names := slices.Sorted(maps.Keys(sources))
	hint := `first run "afloat rollout revert ` + strings.Join(later, `" and "afloat rollout revert `) + `"`
	if only == nil {
		hint += `, or revert other packages with "afloat rollout revert ` + r.ID + ` --package NAME"`
	}
	return &RefusedError{Code: reason.RevertIncomplete, Verb: state.Revert, Subject: AboutRival, Rival: later[0], Hint: hint,
		Reason: fmt.Sprintf("rollout %s has updated %s again on %s (%s)", strings.Join(later, " and "), humanize.List(names, 3, len(names)), fleet.Count(len(defeated)), gate.Some(defeated, v.Name))}
}
