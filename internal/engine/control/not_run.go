package control

import (
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// A canary whose service keeps its old code has not tested the updates of that service.
// If another host would restart the service, one such host must be their canary.

// ownCauses are the reasons for not restarting a service that may differ between the hosts of one policy.
var ownCauses = []reason.Code{reason.ConfigTestFailed, reason.RestartNeedsStopped, reason.RestartNeverHost, reason.RestartNeedrestart}

// maxIdleCanaries is how many canaries may leave one service with its old code. If all hosts have the same cause,
// they would otherwise be updated one at a time.
const maxIdleCanaries = 3

// notRunBy returns the updates that a canary has installed by a move but does not run, and that another host would run.
func (t *turn) notRunBy(canary *inventory.HostStatus, m *state.Move) (notRun []packages.Release) {
	if m.To != rollout.Soaking || m.Restarts == nil {
		return nil
	}
	r := t.State.Rollout(m.Rollout)
	c := r.CanaryOn(canary.ID)
	if c == nil || r.Policy.Packages.Then == packages.ThenNothing {
		return nil
	}
	units := leftByOwnCause(r, m.Restarts)
	if len(units) == 0 {
		return nil
	}
	untested := updatesByName(r, c.Releases)
	for _, x := range t.Index.All() {
		other := x.Status
		canTakeOver := other != canary && !other.Observes() && selects(r, x)
		if !canTakeOver || inventory.Quiet(r, other, t.Now) {
			continue
		}
		for _, name := range loadedBy(other.Report.Services.List(), units) {
			release, onTrial := untested[name]
			if onTrial && eligible.Lacks(t.Inventory.Updates.List(other.Report.Updates.Digest), release) {
				notRun = append(notRun, release)
				delete(untested, name)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(notRun)))
}

// leftByOwnCause returns the units that a host has left with old code, unless too many hosts before it have done the same.
func leftByOwnCause(r *rollout.Rollout, o *restart.Outcome) (units []string) {
	for _, left := range o.Left {
		isCommon := slices.ContainsFunc(r.Services.Stale, func(u rollout.UnitHosts) bool {
			return u.Unit == left.Unit && u.Code == left.Code && u.Hosts >= maxIdleCanaries
		})
		if slices.Contains(ownCauses, left.Code) && !isCommon {
			units = append(units, left.Unit)
		}
	}
	return units
}

// updatesByName returns some updates of a rollout by the names of their packages.
func updatesByName(r *rollout.Rollout, releases []packages.Release) map[string]packages.Release {
	byName := map[string]packages.Release{}
	for _, set := range r.AllSets() {
		for _, e := range set.Entries() {
			if slices.Contains(releases, e.Release) {
				byName[e.Name] = e.Release
			}
		}
	}
	return byName
}

// loadedBy returns the packages whose update would restart one of some units among a host's services.
func loadedBy(services []restart.Service, units []string) (names []string) {
	for i := range services {
		if s := &services[i]; s.Exempt == "" && slices.Contains(units, s.Unit) {
			names = slices.Concat(names, s.Owners, s.Uses)
		}
	}
	return names
}
