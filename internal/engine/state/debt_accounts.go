package state

import (
	"hash/fnv"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// settle keeps the host's debt when it has reached what it was told to be.
func (h *Host) settle(boot uint32, at time.Time) {
	switch {
	case h.Act != nil && h.Act.Action.EndsBoot():
		h.booted(boot, h.Live != "", at)
	case h.Act != nil && h.Act.Action == wire.ActionVendor && !h.Act.WayBack:
		next := Debt{Since: at, Patches: 1, Boot: boot, Vendor: true}
		if h.Debt != nil && h.Debt.Boot == boot {
			next.Since, next.Patches = h.Debt.Since, h.Debt.Patches+1
		}
		h.Debt = &next
	case h.Live == "":
		h.dropOwnDebt()
	case h.Act != nil:
	case h.Debt == nil || h.Debt.Boot != boot:
		h.Debt = &Debt{Since: at, Patches: 1, Boot: boot}
	default:
		h.Debt = &Debt{Since: h.Debt.Since, Patches: h.Debt.Patches + 1, Boot: boot, Due: h.Debt.Due}
	}
}

// dropOwnDebt forgets the debt of afloat's live patches. Only the host's report ends that of a vendor's.
func (h *Host) dropOwnDebt() {
	if h.Debt != nil && !h.Debt.Vendor && h.Debt.Due.IsZero() {
		h.Debt = nil
	}
}

// booted notes a boot: a live patch that is put on again after it is owed anew.
func (h *Host) booted(boot uint32, live bool, at time.Time) {
	h.Debt = nil
	if live {
		h.Debt = &Debt{Since: at, Patches: 1, Boot: boot}
	}
}

// OwedBy is the live rollout by whose policy a host owes a reboot, nil for none.
func (s *State) OwedBy(h *Host) *rollout.Rollout {
	if h.Debt == nil {
		return nil
	}
	r := s.patchedBy(h)
	if r != nil && r.Of != "" {
		r = s.rollouts[r.Of]
	}
	if r == nil || r.Policy.Debt.Reboot == 0 {
		return nil
	}
	return r
}

// patchedBy returns the last rollout that live-patched a host or rebooted it for that. Other
// rollouts, such as package updates, do not change what the host owes.
func (s *State) patchedBy(h *Host) *rollout.Rollout {
	patches := func(r *rollout.Rollout) bool { return r != nil && (r.Of != "" || r.Policy.Target.LivePatches()) }
	if r := s.rollouts[h.Rollout]; patches(r) {
		return r
	} else if r == nil && len(h.Earlier) == 0 {
		return nil
	}
	for _, a := range slices.Backward(h.Earlier) {
		if r := s.rollouts[a.Rollout]; patches(r) {
			return r
		}
	}
	for _, id := range slices.Backward(s.RolloutIDs) { // a host remembers only its latest admissions
		r := s.rollouts[id]
		causedVendorDebt := h.Debt.Vendor && r.Policy.Target.Action == policy.Vendor
		if r.Of == "" && (slices.Contains(r.Bundles, h.Live) || causedVendorDebt) {
			return r
		}
	}
	return nil
}

// RebootDue is by when a host must have booted, the zero time for no rule.
func (s *State) RebootDue(h *Host) time.Time {
	if h.Debt != nil && !h.Debt.Due.IsZero() {
		return h.Debt.Due
	}
	if r := s.OwedBy(h); r != nil {
		return h.Debt.Since.Add(r.Policy.Debt.Reboot)
	}
	return time.Time{}
}

// RebootsOf is the rollout that pays off another's reboots, nil before it began.
func (s *State) RebootsOf(of string) *rollout.Rollout {
	if r := s.rollouts[of]; r == nil || r.Policy.Debt.Reboot == 0 {
		return nil
	} else if r.Policy.DebtIsScheduled() {
		return s.LastReboots(r.Feed.Policy)
	}
	for _, id := range s.RolloutIDs {
		if r := s.rollouts[id]; r.Of == of {
			return r
		}
	}
	return nil
}

// LastReboots returns the latest rollout that pays the reboot debt of a stored feed policy, or nil.
func (s *State) LastReboots(stored string) *rollout.Rollout {
	for _, id := range slices.Backward(s.RolloutIDs) {
		if r := s.rollouts[id]; r.Feed != nil && r.Feed.Reboots && r.Feed.Policy == stored {
			return r
		}
	}
	return nil
}

// UnderWay says that a host is on its way in a rollout, or soaks in a wave that is not over.
func (s *State) UnderWay(h *Host) bool {
	r := s.rollouts[h.Rollout]
	if r == nil {
		return false
	}
	phase := r.HostPhase(h.Phase, h.Wave)
	return phase.Acting() || phase == rollout.Soaking
}

// RequireBoot are the rollouts of kernels that must be booted, as long as they stand.
func (s *State) RequireBoot() (out []*rollout.Rollout) {
	for _, id := range s.RolloutIDs {
		r := s.rollouts[id]
		switch r.Phase {
		case rollout.PhaseAborted, rollout.PhaseReverting, rollout.PhaseReverted:
			continue
		}
		if r.Policy.Reboot == policy.RebootRequired {
			out = append(out, r)
		}
	}
	return out
}

func (s *State) prove(b *Booted, ok bool, hosts int) {
	if b == nil || b.Kernel == "" {
		return
	}
	key := b.Kernel + " on " + b.Hardware
	p := s.proofs[key]
	p.Booted = *b
	if ok {
		p.OK += hosts
	} else {
		p.Failed += hosts
	}
	s.proofs[key] = p
}

// Proven says that a kernel has booted by order on a class of hardware.
func (s *State) Proven(k kernel.ID, hardware string) bool {
	for _, p := range s.proofs {
		if p.OK > 0 && p.Hardware == hardware && k.Named(p.Kernel) {
			return true
		}
	}
	return false
}

// BootSum is short enough to be kept for every host of a record.
func BootSum(boot string) uint32 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(boot)) // a hash takes everything
	return h.Sum32()
}

// RuleBoot is the rule by which a kernel that did not boot takes a live patch off.
const RuleBoot = gate.RuleBootSample

// markBoot blocks a rollout's live patches if hosts did not survive the reboot that paid their debt.
func (s *State) markBoot(r *rollout.Rollout, c Change, rec Record) {
	parent := s.rollouts[r.Of]
	rebootsWithPatch := parent != nil && r.Policy.Target.Name == ""
	bootFailed := c.Phase == rollout.PhaseReverting || c.By == RuleBoot
	if !rebootsWithPatch || !bootFailed || parent.Phase == rollout.PhaseReverting {
		return
	}
	if c.By == "" && rec.Version > 3 { // an operator who stops the reboots says nothing about the patch
		return
	}
	s.block(r, c.Local, Bad{Rollout: r.ID, Reason: c.Reason, At: rec.At, NoBoot: true}, func(blocks blockTable, bad Bad) {
		for _, d := range parent.Bundles {
			blocks.bundles[d] = bad
		}
	})
}
