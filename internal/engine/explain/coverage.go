package explain

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// CoverageOf counts which of the hosts that a rollout selects now have its target, or a newer change that includes it.
func CoverageOf(t *index.Moment, r *rollout.Rollout) Tally {
	return newCounter(t, r, forCoverage).tally()
}

// installed is what decides which updates of a rollout a host has skipped.
type installed struct {
	list *packages.List
	pick packages.Pick
}

// skipped returns why a host that has finished a package rollout still lacks some of its updates, if it does.
func (c *counter) skipped(x *index.Host) cause {
	install := x.Decided.InstallOf(c.r.ID)
	if install == nil {
		return cause{}
	}
	key := installed{c.t.Inventory.Updates.List(x.Status.Report.Updates.Digest), install.Pick}
	why, known := c.skips[key]
	if !known && key.list != nil {
		if b := c.p.Skipped(key.list, key.pick); b != nil {
			why = cause{b.Code, b.Reason}
		}
		c.skips[key] = why
	}
	return why
}

// Shortfall is the coverage of a rollout whose waves are over, if hosts lack its target.
type Shortfall struct {
	Rollout string
	Target  policy.Target
	Tally
	// Attention is set if the rollout has left behind some of these hosts, and no need reports them.
	Attention bool
}

// Shortfalls returns the shortfalls, oldest first. It reuses the coverage of the statuses that the caller has just counted.
func Shortfalls(s *state.State, v *index.View, now time.Time, counted ...Status) (out []Shortfall) {
	t := v.At(s, now)
	active := s.Active()
	for i, r := range active {
		if r.Phase != rollout.PhaseComplete || v.Faults.Of(r.ID) != nil || succeededByFeedRun(r, active[i+1:]) {
			continue
		}
		if c := coverageAmong(counted, t, r); len(c.Lacks) > 0 {
			repeated := slices.ContainsFunc(active[i+1:], func(later *rollout.Rollout) bool { return later.SameChange(r) && sameHosts(later, r) })
			out = append(out, Shortfall{r.ID, r.Policy.Target, c, !bringsFixes(r) && !repeated && leftBehind(r.Result, c)})
		}
	}
	return out
}

func coverageAmong(counted []Status, t *index.Moment, r *rollout.Rollout) Tally {
	for i := range counted {
		if st := &counted[i]; st.ID == r.ID && st.Coverage != nil {
			return *st.Coverage
		}
	}
	return CoverageOf(t, r)
}

func sameHosts(later, r *rollout.Rollout) bool {
	return later.Policy.Select.All() || later.Policy.Select.String() == r.Policy.Select.String()
}

// bringsFixes reports whether a host that lacks the rollout's target has a need for it.
func bringsFixes(r *rollout.Rollout) bool {
	t := r.Policy.Target
	return t.Freezes() || t.LivePatches() || r.PaysDebt() || r.Feed != nil || t.PerHost() && t.Name != wire.Always
}

// leftBehind reports whether a host that lacked the target in the result still does.
func leftBehind(result *rollout.Result, now Tally) bool {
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
	return slices.ContainsFunc(now.Lacks, func(l Lack) bool {
		return slices.ContainsFunc(l.Hosts, func(id fleet.HostID) bool { return then[id] })
	})
}

// software is what decides whether a host has the fixes of a live patch.
type software struct {
	kernel    kernel.ID
	live      bundle.Digest
	takenOver bool
}

// runsNewer reports whether a host runs something else that includes the rollout's target.
// takenOver is set if a newer rollout decides which code the host runs.
func (c *counter) runsNewer(h *inventory.HostStatus, takenOver bool) bool {
	switch target := c.r.Policy.Target; {
	case target.Action == policy.Kernel && target.Name != "" && !target.PerHost():
		return h.Report.Kernel.NewerThan(target.Name) || takenOver && !kernel.Later(target.Name, h.Report.Kernel.Release)
	case target.Disrupts():
		return takenOver
	}
	patch, _ := c.t.Inventory.InEffect(h.Report)
	key := software{h.Report.Kernel, patch.Bundle, takenOver}
	fixed, known := c.fixed[key]
	if !known {
		fixed = hasFixes(c.t.Inventory, c.r.Policy, key)
		c.fixed[key] = fixed
	}
	return fixed
}

// hasFixes reports whether a kernel and its live patch have all fixes of a policy's live patch.
// An older bundle has none of them, even if it names the same CVEs: the target may correct its fix.
func hasFixes(v *inventory.Inventory, p *policy.Policy, s software) bool {
	var own, oldest *bundle.Manifest
	var cves []string
	for d, e := range v.Catalog {
		if !p.Provides(d, e.Manifest) {
			continue
		}
		if oldest == nil || e.Manifest.Created.Before(oldest.Created) {
			oldest = &e.Manifest
		}
		if cves = append(cves, e.Manifest.CVEs...); e.Manifest.Kernel == s.kernel && (own == nil || e.Manifest.Created.After(own.Created)) {
			own = &e.Manifest
		}
	}
	if p.Target.CVE {
		cves = []string{p.Target.Name}
	} else if own != nil {
		cves = own.CVEs
	}
	running, rebooted := v.Catalog[s.live].Manifest, s.takenOver && own == nil
	newer := func(target *bundle.Manifest) bool {
		sameAge := running.Created.Equal(target.Created)
		return running.Created.After(target.Created) || sameAge && s.takenOver
	}
	if len(cves) == 0 { // live patches are cumulative
		return rebooted || s.live != "" && own != nil && newer(own)
	}
	if !p.Target.CVE && !newer(cmp.Or(own, oldest)) {
		running.CVEs = nil
	}
	return !slices.ContainsFunc(cves, func(id string) bool {
		if !v.CVEs.Knows(cve.ID(id)) {
			return !rebooted && !slices.Contains(running.CVEs, id)
		}
		return !slices.Contains(running.CVEs, id) && !v.CVEs.Case(cve.ID(id), s.kernel).Absent()
	})
}
