package tally

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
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
