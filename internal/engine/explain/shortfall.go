package explain

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Shortfall is the coverage of a rollout whose waves are over, if hosts lack its target.
type Shortfall struct {
	Rollout string
	Target  policy.Target
	tally.Tally
	// Attention is set if the rollout has left behind some of these hosts, and no need reports them.
	Attention bool
}

// Shortfalls returns the shortfalls, oldest first.
func Shortfalls(s *state.State, v *index.View, now time.Time, counted ...Status) []Shortfall {
	return ShortfallsAmong(s, v, func(*rollout.Rollout) bool { return true }, now, counted)
}

// ShortfallsAmong is Shortfalls for some rollouts. It reuses the coverage of the statuses that the caller has just counted.
func ShortfallsAmong(s *state.State, v *index.View, wanted func(*rollout.Rollout) bool, now time.Time, counted []Status) (out []Shortfall) {
	t := v.Read(s, now)
	active := s.Active()
	for i, r := range active {
		if r.Phase != rollout.PhaseComplete || !wanted(r) || v.Faults.Of(r.ID) != nil || succeededByFeedRun(r, active[i+1:]) {
			continue
		}
		if c := coverageAmong(counted, t, r); len(c.Lacks) > 0 {
			repeated := slices.ContainsFunc(active[i+1:], func(later *rollout.Rollout) bool { return later.SameChange(r) && sameHosts(later, r) })
			unreported := !bringsFixes(r) || keepsOlderPatch(v, r, c)
			out = append(out, Shortfall{r.ID, r.Policy.Target, c, unreported && !repeated && leftBehind(r.Result, c)})
		}
	}
	return out
}

func coverageAmong(counted []Status, t *index.Moment, r *rollout.Rollout) tally.Tally {
	for i := range counted {
		if st := &counted[i]; st.ID == r.ID && st.Coverage != nil {
			return *st.Coverage
		}
	}
	return tally.CoverageOf(t, r)
}

func sameHosts(later, r *rollout.Rollout) bool {
	return later.Policy.Select.All() || later.Policy.Select.String() == r.Policy.Select.String()
}

// bringsFixes reports whether a host that lacks the rollout's target has a need for it.
func bringsFixes(r *rollout.Rollout) bool {
	t := r.Policy.Target
	return t.Freezes() || t.LivePatches() || r.PaysDebt() || r.Feed != nil || t.PerHost() && t.Name != wire.Always
}

// keepsOlderPatch reports whether a host that lacks a rollout's live patch runs another one for the same CVEs.
// It then has no need, although the newer patch may repair the older one.
func keepsOlderPatch(v *index.View, r *rollout.Rollout, c tally.Tally) bool {
	if r.Policy.Target.Action != policy.Live || r.Policy.Target.CVE || r.Feed != nil {
		return false
	}
	for _, l := range c.Lacks {
		for _, id := range l.Hosts {
			h := v.Host(id)
			if h == nil || h.Pause != nil {
				continue
			}
			_, runs := v.InEffect(h.Report)
			replaces := func(d bundle.Digest) bool {
				target := v.Catalog[d].Manifest
				return len(runs.CVEs) > 0 && target.Kernel == runs.Kernel && bundle.FixesAll(runs.CVEs, target.CVEs)
			}
			if slices.ContainsFunc(r.Bundles, replaces) {
				return true
			}
		}
	}
	return false
}

// leftBehind reports whether a host that lacked the target in the result still does.
func leftBehind(result *rollout.Result, now tally.Tally) bool {
	if result == nil {
		return false
	}
	then := map[fleet.HostID]bool{}
	for _, l := range result.Lacks {
		if l.N > len(l.Hosts) { // it may be one that the result does not name
			return true
		}
		for _, id := range l.Hosts {
			then[id] = true
		}
	}
	return slices.ContainsFunc(now.Lacks, func(l tally.Lack) bool {
		return slices.ContainsFunc(l.Hosts, func(id fleet.HostID) bool { return then[id] })
	})
}
