package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// If a policy targets a vendor, all hosts use that vendor. Each release of the archive is a new level.

// hostVendor is the vendor's live patch on one host.
type hostVendor struct {
	level   string // in the kernel
	onDisk  string // what a boot loads, unless guarded is set
	guarded bool
	// brokenAt is when the level starts to fail the health checks, 0 for never.
	brokenAt time.Duration
	trials   converge.Trials
}

// level returns the vendor's newest level after a number of releases.
func (a *archive) level(releases int) string {
	if a.vendor.Level != "" {
		return a.vendor.Level
	}
	return fmt.Sprintf("1-%d", releases+1)
}

func (h *host) vendorLevel() string {
	if h.vendor == nil {
		return ""
	}
	return h.vendor.level
}

func (h *host) vendorReport(a *archive) *wire.Vendor {
	if a == nil || a.vendor.Name == "" {
		return nil
	}
	name := vendors.Name(a.vendor.Name)
	return &wire.Vendor{Name: name, Active: h.vendorLevel() != "", Level: h.vendorLevel(), Latest: a.level(a.releases), Revert: name.Vendor().Revert}
}

// try runs the health checks before or after a change.
func (h *host) try(a converge.Action, now time.Duration) {
	v := h.vendor
	after := v.trials.Of == a.Digest && (!v.trials.After || a.Phase == "") // as in the executor
	if v.trials = (converge.Trials{Of: a.Digest, Before: true, After: after, Again: never}); after && v.brokenAt != 0 {
		if v.trials.Again = h.clock(v.brokenAt); now >= v.brokenAt {
			v.trials.Broken = noAnswer
		}
	}
}

// stepVendor ends a step of a change of level, and returns its record.
func (h *host) stepVendor(s *shard, a converge.Action, now time.Duration) converge.Record {
	v, c := h.vendor, a.Vendor
	switch v.guarded = c.Step != converge.VendorKeep; {
	case c.Step == converge.VendorApply && s.hit("apply-fails", h):
	case c.Step == converge.VendorApply:
		v.level, v.onDisk, v.brokenAt = c.Order.Level, c.Order.Level, 0
		h.drawBadLevel(s, now)
		s.reached(h, now)
	case c.Step == converge.VendorUndo && c.Order.Vendor.Vendor().Revert == vendors.RevertLive:
		v.level, v.onDisk, v.brokenAt = c.From, c.From, 0
	}
	return converge.Switched(a, *h.observe(s, now), v.level, nil)
}

// drawBadLevel decides whether the level that a host has just applied fails its health checks.
func (h *host) drawBadLevel(s *shard, now time.Duration) {
	for _, f := range s.w.faults.named("bad-package") {
		if h.vendor.level == s.w.archive.level(releasesBy(f.At)) && f.On.Matches(h.labels) && s.random(h) < f.Share {
			h.vendor.brokenAt = now + f.For
			s.unhealthy++
			s.schedule(h.vendor.brokenAt, h, evWake)
		}
	}
}

// boot loads what the vendor's tools would at the start of a boot.
func (v *hostVendor) boot() {
	if v == nil {
		return
	}
	if v.level, v.trials = v.onDisk, (converge.Trials{}); v.guarded {
		v.level, v.brokenAt = "", 0
	}
}

// hasLevel reports whether the host runs the level that a rollout froze for its kernel.
func (h *host) hasLevel(r *rollout.Rollout) bool {
	return r != nil && h.vendorLevel() != "" && h.vendorLevel() == r.Kernels[h.kernel.Release]
}

// checkLevels tests the hosts' levels against a record. No host is told to apply a level that was
// reverted, and none counts as reverted while it runs the level or would load it at its next boot.
func (c *checker) checkLevels(rec state.Record) {
	for _, m := range rec.Moves {
		r := c.w.state.Rollout(m.Rollout)
		if r == nil || r.Policy.Target.Action != policy.Vendor {
			continue
		}
		for _, id := range m.Hosts {
			h := &c.w.hosts[c.w.index[id]]
			level := r.Kernels[h.kernel.Release]
			if v := h.vendor; m.To == rollout.Reverted && v != nil && level != "" && (v.level == level || v.onDisk == level && !v.guarded) {
				c.w.fail("host %s counts as reverted in rollout %s, but has its level", id, r.ID)
			}
			if m.To == rollout.Admitted && slices.ContainsFunc(c.w.state.Rollouts(), func(old *rollout.Rollout) bool {
				return old.Phase == rollout.PhaseReverted && old.TakenAny() && old.SameChange(r)
			}) {
				c.w.fail("rollout %s applies level %s, which was reverted", r.ID, level)
			}
		}
	}
}

// vendorDrills are the drills of a vendor's live patches.
func vendorDrills() []Drill {
	const of = "name: drill\nunavailable: 10%%\ntarget: {vendor: %s}\n"
	kpatch, canonical := fmt.Sprintf(of, vendors.Kpatch), fmt.Sprintf(of, vendors.Canonical)
	return []Drill{
		{Name: "vendor", Story: "a newer level is published and the server crashes during a rollout of a vendor's live patch, and 10% of the messages are lost",
			Faults: []string{"server-crash@62m+2m", "lost:10%"}, Ends: rollout.PhaseComplete, Policy: kpatch},
		{Name: "vendor-crash", Story: "a vendor's live patch crashes every host",
			Faults: []string{"crash-on-apply"}, Ends: rollout.PhaseReverted, MostExposed: 0.25, Policy: kpatch},
		{Name: "vendor-reboot", Story: "a vendor's live patch fails the health checks after six minutes, and only a reboot removes it",
			Faults: []string{"bad-package+6m"}, Ends: rollout.PhaseReverted, MostExposed: 1, Policy: canonical},
		{Name: "vendor-standing", Story: "a standing policy meets a bad level, reverts it, and rolls out the next one",
			Faults: []string{"bad-package"}, Ends: rollout.PhaseComplete, Horizon: 40 * time.Hour, Policy: kpatch + "schedule: continuous\n"},
	}
}
