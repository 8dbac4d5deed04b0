package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Part identifies something on a host that has one version at a time: the kernel, the live patch,
// a vendor's level, a module or the machine's image. Packages and shields add up, and restarts and
// plain reboots leave nothing behind. They have the zero Part, which is the same as no other.
type Part struct {
	// kind is the key of a target.
	kind policy.Action
	// modules are the names of the new and the previous build, without their versions.
	modules [2]string
}

// The parts that need no name.
var (
	LivePart    = Part{kind: policy.Live}
	KernelPart  = Part{kind: policy.Kernel}
	VendorPart  = Part{kind: policy.Vendor}
	MachinePart = Part{kind: policy.Replace}
)

// PartOf returns the part that a target chooses.
func PartOf(t policy.Target) Part {
	if t.Action == policy.Reboot {
		return Part{}
	}
	return (&Act{Action: t.Kind().Action, Name: t.Name, Was: t.From}).Part()
}

// Part returns the part that an order changes. The order may be nil.
func (d *Act) Part() Part {
	if d == nil || d.BootsSame() {
		return Part{}
	}
	switch kind := d.Action.Kind(); {
	case kind.Result == wire.Component && kind.Revert == wire.RevertToFrom:
		return Part{policy.Action(kind.Key), [2]string{unversioned(d.Name), unversioned(cmp.Or(d.Was, d.Name))}}
	case kind.Result == wire.Component, kind.Result == wire.Exclusive:
		return Part{kind: policy.Action(kind.Key)}
	}
	return Part{}
}

// unversioned returns "dm-acme" for "dm-acme-2.1-3". Only hosts know the real name of a module.
// Names such as "nvme-10g" and "nls_iso8859_1" have no version.
func unversioned(build string) string {
	for {
		i := strings.LastIndexAny(build, "-_")
		version, marked := strings.CutPrefix(build[i+1:], "v")
		major, _, dotted := strings.Cut(version, ".")
		if i <= 0 || major == "" || strings.Trim(major, "0123456789") != "" {
			return build
		}
		if build[i] == '_' && !marked && !dotted {
			return build
		}
		build = build[:i]
	}
}

// Same reports whether a change of one part replaces a change of the other.
func (p Part) Same(other Part) bool {
	if p.kind == "" || p.kind != other.kind {
		return false
	}
	return slices.Contains(p.modules[:], other.modules[0]) || slices.Contains(p.modules[:], other.modules[1])
}

// Owner returns the place whose change of a part the host has or is getting, or the zero Place.
// The host may be nil.
func (s *State) Owner(h *Host, part Part) Place {
	if part == LivePart {
		return s.liveOwner(h)
	}
	return h.latest(part, func(p Place) bool { return p.brings() && s.rollouts[p.Rollout] != nil })
}

// LastOrder returns the last order for a part that the host has carried out, which may be a revert.
// It returns nil if none is known.
func (h *Host) LastOrder(part Part) *Act {
	return h.latest(part, func(p Place) bool {
		reverted := p.Phase == rollout.Reverted && p.Act.WayBack
		return reverted || p.Phase.Exposed()
	}).Act
}

// latest returns the matching place of a part that changed last.
func (h *Host) latest(part Part, matches func(Place) bool) (found Place) {
	if part.kind == "" {
		return found
	}
	for p := range h.Places() {
		if !p.Act.Part().Same(part) || !matches(p) {
			continue
		}
		if found.Rollout == "" || p.Since.After(found.Since) {
			found = p
		}
	}
	return found
}

func (s *State) liveOwner(h *Host) Place {
	if h == nil || h.Live == "" {
		return Place{}
	}
	for p := range h.Places() {
		if r := s.rollouts[p.Rollout]; r != nil && p.brings() && slices.Contains(r.Bundles, h.Live) {
			return p
		}
	}
	if h.Kept != nil { // earlier releases dropped old admissions
		return Place{Rollout: h.Kept.Rollout, Phase: rollout.Done, Since: h.Kept.Applied}
	}
	return Place{}
}

// NewerOwner returns the rollout that started after r and has chosen a part of the host, or nil.
// A reboot may change the kernel, but does not choose it.
func (s *State) NewerOwner(h *Host, part Part, r *rollout.Rollout) *rollout.Rollout {
	by := s.rollouts[s.Owner(h, part).Rollout]
	if by == nil || by.Policy.Target.Action == policy.Reboot || !s.Newer(by, r) {
		return nil
	}
	return by
}

// standsFor reports whether a rollout names the version of a part for all of its hosts, late ones included.
// A live patch does not, because it may have no bundle for a host's kernel.
func standsFor(r *rollout.Rollout) bool {
	t := r.Policy.Target
	return choosesPart(t) && t.Lasts() && !r.PaysDebt()
}

// choosesPart reports whether a target sets the version of a part other than the live patch.
func choosesPart(t policy.Target) bool { return t.Disrupts() && PartOf(t) != Part{} }

// NewerTargets returns the later, complete rollouts that have chosen the part of r for all hosts that they select.
func (s *State) NewerTargets(r *rollout.Rollout) (newer []*rollout.Rollout) {
	part, at := PartOf(r.Policy.Target), slices.Index(s.RolloutIDs, r.ID)
	if at < 0 || !r.Policy.Target.Lasts() {
		return nil
	}
	for _, id := range s.RolloutIDs[at+1:] {
		if by := s.rollouts[id]; by.Phase == rollout.PhaseComplete && standsFor(by) && part.Same(PartOf(by.Policy.Target)) {
			newer = append(newer, by)
		}
	}
	return newer
}

// Replaced reports whether a later change has taken the place of what the host got in a rollout.
func (s *State) Replaced(h *Host, p Place) bool {
	if r := s.rollouts[p.Rollout]; r != nil && p.Act == nil && len(r.Bundles) > 0 {
		return !slices.Contains(r.Bundles, h.Live)
	}
	owner := s.Owner(h, p.Act.Part())
	return owner.Rollout != "" && owner.Rollout != p.Rollout && !owner.Since.Before(p.Since)
}

// Stands reports whether the host still has the change of one of its places, by the log and by its report.
func (s *State) Stands(h *Host, p Place, report *wire.Report) bool {
	r := s.rollouts[p.Rollout]
	switch {
	case r == nil || s.Replaced(h, p):
		return false
	case p.Act != nil && p.Act.BootsInto(): // a host may stay on a kernel with which it failed
		mayHaveBooted := p.Phase.Exposed() || p.Phase == rollout.Failed
		return !p.Act.WayBack && mayHaveBooted && report.Kernel.Named(p.Act.Name)
	case r.Policy.Target.Action == policy.Vendor:
		level, vendor := r.Kernels[report.Kernel.Release], report.Vendor.Value()
		mayRunLevel := vendor.Level == level || vendor.Error != ""
		return p.Phase.Exposed() && level != "" && mayRunLevel
	}
	if last := h.LastOrder(p.Act.Part()); last != nil && last.Name != p.Act.Name { // a later change was reverted to another version
		return false
	}
	return p.Phase.Exposed()
}

// Newer reports whether rollout a started after b. A draft, which is not in the state, is the newest.
func (s *State) Newer(a, b *rollout.Rollout) bool {
	i, j := slices.Index(s.RolloutIDs, a.ID), slices.Index(s.RolloutIDs, b.ID)
	return j >= 0 && (i < 0 || i > j)
}

// seedParts restores the orders that snapshots before version 5 lack, as far as the policies name them.
// The kernel that a host ran before is lost, so such a kernel cannot be reverted.
func (s *State) seedParts() {
	orders := map[string]*Act{}
	for id, r := range s.rollouts {
		t := r.Policy.Target
		sameForAllHosts := !t.Freezes() && !t.PerHost()
		if choosesPart(t) && sameForAllHosts {
			orders[id] = &Act{Action: t.Kind().Action, Name: t.Name, Was: t.From}
		}
	}
	for _, h := range s.hosts {
		for i := range h.Earlier {
			if a := &h.Earlier[i]; a.Left.Exposed() {
				a.Act = orders[a.Rollout]
			}
		}
	}
}
