package state

import (
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// Bad is a bundle or another target that was reverted, and is refused from then on.
type Bad struct {
	Rollout string    `json:"rollout"`
	Reason  string    `json:"reason"`
	At      time.Time `json:"at"`
	// NoBoot: hosts that ran it did not survive a boot.
	NoBoot bool `json:"no_boot,omitempty"`
	// Proven: two hosts or more crashed with it, and that took it off.
	Proven bool `json:"proven,omitempty"`
	// Crashed is set if any host crashed with the bundle.
	Crashed bool `json:"crashed,omitempty"`
	// Presumed is set if an update is blocked only because its whole rollout was reverted.
	Presumed bool `json:"presumed,omitempty"`
	// Ruling is the evidence against an update, and whom it binds. It is nil for a block that needs no proof:
	// that of an operator, of the gate for crashes or metrics, or of an earlier release of afloat.
	Ruling *verdict.Ruling `json:"ruling,omitempty"`
	// Shard is set if the block was adopted from another shard. Rollout is then one of this shard that has the update, or "".
	Shard string `json:"shard,omitempty"`
	// Hosts and Tester are the selector and the Tester of the rollout, for a local block.
	Hosts  string `json:"hosts,omitempty"`
	Tester string `json:"tester,omitempty"`
	// Update is set for a kernel that is blocked as part of that update.
	Update packages.Release `json:"update,omitempty"`
	// Set is the package versions, if that is what was reverted.
	Set *packages.Set `json:"set,omitempty"`
}

// Everywhere says that other rollouts, as long as they are watched, take it off too:
// neither one host nor a person who ends one rollout has said so.
func (b Bad) Everywhere() bool { return b.NoBoot || b.Proven }

// Reverted says which rollout reverted a bundle that is kept out since; the zero
// value if none did.
func (s *State) Reverted(d bundle.Digest) Bad { return s.BadBundles[d] }

// TargetReverted says that a target that is no bundle was reverted. A restart never
// was, whatever old records say: it is no version, and another day it may do.
func (s *State) TargetReverted(t policy.Target) (Bad, bool) {
	b, bad := s.BadTargets[t.String()]
	return b, bad && t.Lasts()
}

// keepOut refuses what a rollout has brought from now on. by is the rule that has reverted it, if any.
func (blocks blockTable) keepOut(r *rollout.Rollout, bad Bad, by gate.Rule, cleared []bundle.Digest, version int) {
	crashing, judged := Crashing(r), by != ""
	for _, d := range r.Bundles {
		old, crashed := blocks.bundles[d], slices.Contains(crashing, d)
		if !old.Everywhere() && (crashed || !old.Crashed) && !slices.Contains(cleared, d) { // the first reason is the one to know
			bad.Proven = judged && len(r.CrashedWith(d)) >= gate.RevertHosts
			entry := bad
			entry.Crashed = crashed
			blocks.bundles[d] = entry
			blocks.changed() // the number of entries may stay the same
		}
	}
	if t := r.Policy.Target; t.Action == policy.Packages && version >= updatesVersion {
		blocks.blockReverted(r, bad, judged, version)
	} else if t.Action == policy.Packages {
		blocks.blockSets(r, bad)
	} else if t.Action == policy.Vendor {
		for release, level := range r.Kernels { // for all kernels, as vendors ship the same fixes for each
			if r.TakenAny() {
				blocks.targets[t.LevelKey(release, level)] = bad
			}
		}
	} else if t.Action == policy.Shield && r.Feed != nil { // the next run would have another list
		for _, module := range t.Modules() {
			blocks.targets[policy.Target{Action: policy.Shield, Name: module}.String()] = bad
		}
	} else if t.PerHost() {
		blocks.blockKernels(r, bad, version >= verdictsVersion && slices.Contains([]gate.Rule{gate.RuleCap, gate.RuleEvidence, gate.RuleSignature}, by))
	} else if t.Disrupts() && t.Name != "" && t.Lasts() && r.TakenAny() { // a restart is no version
		blocks.targets[t.String()] = bad
	}
}

// blockKernels blocks the kernels that a rollout has booted hosts into, if its target names none itself.
// After crashes it spares those with which no host has crashed or failed, if the kernel of each crash is known.
func (blocks blockTable) blockKernels(r *rollout.Rollout, bad Bad, forCrashes bool) {
	var crashing []string
	for _, c := range r.Crashed[r.Pardoned:] {
		crashing = append(crashing, blocks.s.Decided(c.Host).bootedKernel(r))
	}
	narrow := forCrashes && len(crashing) > 0 && !slices.Contains(crashing, "")
	for _, h := range blocks.s.hosts {
		name := h.bootedKernel(r)
		spared := narrow && !slices.Contains(crashing, name) && h.In(r.ID).Phase != rollout.Failed
		if name != "" && !spared {
			blocks.targets[policy.Target{Action: policy.Kernel, Name: name}.String()] = bad
		}
	}
}

// bootedKernel returns the kernel that a rollout has ordered a host to boot, or "". The host may be nil.
func (h *Host) bootedKernel(r *rollout.Rollout) string {
	if act := h.In(r.ID).Act; act != nil && act.BootsInto() && !act.WayBack {
		return act.Name
	}
	return ""
}

// applyAllow forgets why something is kept out.
func (s *State) applyAllow(c Command, at time.Time) {
	for _, d := range c.Digests {
		delete(s.BadBundles, d)
	}
	for _, t := range c.Targets {
		if delete(s.BadTargets, t); strings.HasPrefix(t, updatePrefix) {
			release, _ := BlockedRelease(t)
			s.unblockUpdate(release, at)
		}
	}
	s.pardon(c.Targets)
	s.allowLocal(c.LocalBlocks)
	s.invalidatePlans()
}

// Suspect says that hosts crashed with what an aborted rollout brought, and no
// person has let that pass. A restart is no version. For a limited key, see blockAborted.
func Suspect(r *rollout.Rollout) bool { return !r.Limited && abortedWithCrashes(r) }

func abortedWithCrashes(r *rollout.Rollout) bool {
	return r.Phase == rollout.PhaseAborted && r.Policy.Target.Lasts() && len(r.Crashed) > r.Pardoned
}

// pardon lets the crashes pass that speak against the targets so far.
func (s *State) pardon(targets []string) {
	for _, r := range s.rollouts {
		if Suspect(r) && slices.Contains(targets, r.Policy.Target.String()) {
			r.Pardon()
		}
	}
}
