package state

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Place is what one rollout has done to a host. A host has a place in each rollout that admitted it,
// and keeps it while other rollouts change the host. The zero value is no place.
type Place struct {
	Rollout string
	// Phase is the stored phase: see rollout.Rollout.HostPhase.
	Phase  rollout.HostPhase
	Wave   int
	Reason string
	// Started is when the host was admitted, and Since when it reached Phase.
	Started, Since time.Time
	// Act is the order, with its way back. It is nil for a live patch. Unless Leased is set, it is also
	// nil for a restart, which has no way back, and for packages, whose way back is the Install.
	Act *Act
	// Leased is set for the rollout that gave the host its last order.
	Leased bool
}

// Admitted reports whether the rollout counts the host in one of its waves.
func (p Place) Admitted() bool { return p.Phase != "" && p.Phase != rollout.Waiting }

// brings reports whether the host has got the rollout's change or is getting it.
func (p Place) brings() bool {
	getting := p.Phase.Acting() && p.Phase != rollout.Reverting
	return getting || p.Phase.Exposed()
}

// Places yields the host's places, the most recently leased first. The host may be nil.
func (h *Host) Places() iter.Seq[Place] {
	return func(yield func(Place) bool) {
		if h == nil {
			return
		}
		if h.Rollout != "" && !yield(h.leasedPlace()) {
			return
		}
		for i := len(h.Earlier) - 1; i >= 0; i-- {
			if a := &h.Earlier[i]; a.Left != "" && !yield(a.place()) {
				return
			}
		}
	}
}

// In returns the host's place in a rollout. The host may be nil.
func (h *Host) In(id string) Place {
	if h == nil {
		return Place{}
	}
	if h.Rollout == id {
		return h.leasedPlace()
	}
	if i := h.earlier(id); i >= 0 {
		return h.Earlier[i].place()
	}
	return Place{}
}

// earlier returns the index in Earlier of the host's place in a rollout, or -1.
func (h *Host) earlier(id string) int {
	for i := len(h.Earlier) - 1; i >= 0; i-- {
		if a := &h.Earlier[i]; a.Rollout == id && a.Left != "" {
			return i
		}
	}
	return -1
}

func (h *Host) leasedPlace() Place {
	return Place{Rollout: h.Rollout, Phase: h.Phase, Wave: h.Wave, Reason: h.Reason, Started: h.Started, Since: h.Since, Act: h.Act, Leased: true}
}

func (a *Admission) place() Place {
	p := Place{Rollout: a.Rollout, Phase: a.Left, Wave: a.Wave, Reason: a.Reason, Started: a.At, Since: a.At, Act: a.Act}
	if a.Finished != 0 {
		p.Since = time.Unix(a.Finished, 0).UTC()
	}
	return p
}

// Taken reports whether a rollout has admitted the host and will not do so again. Only a live patch
// is given twice: a host that has lost it to another kernel or another patch lacks it again.
func (s *State) Taken(h *Host, r *rollout.Rollout) bool {
	p := h.In(r.ID)
	if p.Phase == rollout.Failed && !p.Leased && h.Acquits(r) {
		return false
	}
	movedOn := !p.Leased && p.Phase.Exposed() && !h.Phase.Acting() // it got the change, and has finished a later order
	if movedOn && r.Policy.Target.Action == policy.Vendor {
		reverted := h.latest(KernelPart, func(k Place) bool { return k.Phase == rollout.Reverted })
		return !reverted.Since.After(p.Since) // it is back on the kernel that the level is for
	}
	livePatched := !r.Policy.Target.Disrupts() && p.Act == nil
	if !movedOn || !livePatched {
		return p.Admitted()
	}
	return !s.Replaced(h, p) && !s.WentBack(h)
}

// Acquits reports whether a host has crashed since it got a live patch, and the patch has been cleared
// of crashes that another change could have caused. The agent may have given the patch up meanwhile.
func (h *Host) Acquits(r *rollout.Rollout) bool {
	p := h.In(r.ID)
	if r.Policy.Target.Disrupts() || p.Act != nil || h.Struck < p.Started.Unix() {
		return false
	}
	return slices.ContainsFunc(r.Crashed[:r.Pardoned], func(c gate.Crash) bool { return len(c.Suspects) > 1 && c.At.After(p.Started) })
}

// RunsSince returns since when a host has had the change of a rollout, and whether it has it. The host may be nil.
func (h *Host) RunsSince(r *rollout.Rollout) (since time.Time, ok bool) {
	switch p := h.In(r.ID); {
	case p.Leased:
		return h.Applied, p.Phase.Exposed()
	case h != nil && h.Kept != nil && h.Kept.Rollout == r.ID:
		return h.Kept.Applied, true
	case p.Act != nil || r.Policy.Target.Disrupts():
		return p.Since, p.Phase.Exposed()
	}
	return time.Time{}, false
}

// HadSince returns when a host got the change that a crash counts against. That is the time of the
// crash if the host went down while it made the change.
func (h *Host) HadSince(id string, c gate.Crash) time.Time {
	p := h.In(id)
	if !p.Leased {
		for _, k := range []*CarriedPatch{h.Kept, h.Before} {
			if k != nil && k.Rollout == id {
				return cmp.Or(k.Applied, c.At)
			}
		}
		if p.Phase.Exposed() {
			return p.Since
		}
	}
	return cmp.Or(h.Applied, c.At)
}

// ProvenBy reports whether a host has the change of a rollout, and its wave is over.
func (h *Host) ProvenBy(r *rollout.Rollout) bool {
	_, has := h.RunsSince(r)
	return has && r.Over(h.In(r.ID).Wave)
}

// RunsSame reports whether a host has the live patch of a crash, or has acted on an order of the rollout.
func (h *Host) RunsSame(r *rollout.Rollout, live bundle.Digest) bool {
	if h == nil {
		return false
	}
	_, has := h.RunsSince(r)
	samePatch := live != "" && h.Live == live
	acted := h.Rollout == r.ID && h.Phase.Acted()
	return has || samePatch || acted
}

// vacate removes a host's old place in a rollout that admits it again, so that it counts once.
func (h *Host) vacate(r *rollout.Rollout) {
	if i := h.earlier(r.ID); i >= 0 {
		a := h.Earlier[i]
		r.Return(a.Wave, a.Left)
		h.Earlier = slices.Clone(h.Earlier)
		h.Earlier[i] = Admission{Rollout: a.Rollout, At: a.At, Finished: a.Finished}
	}
}

// inherited returns the admissions that pass to the machine which replaces a host. The new machine
// has none of the old one's changes, so their rollouts treat it as a new host.
func (s *State) inherited(old *Host) []Admission {
	all := slices.Clone(old.Earlier)
	for i, a := range all {
		r := s.rollouts[a.Rollout]
		if r != nil && r.Policy.Target.Kind().Result != wire.Transient && !r.Policy.Target.Replaces() {
			all[i] = Admission{Rollout: a.Rollout, At: a.At}
		}
	}
	return all
}

// SeenBy returns a copy of the host that has its place in a rollout as the current one, for display.
func (h *Host) SeenBy(id string) Host {
	out := *h
	if p := h.In(id); !p.Leased {
		out.Rollout, out.Phase, out.Wave, out.Reason, out.Act = p.Rollout, p.Phase, p.Wave, p.Reason, p.Act
		out.Started, out.Since, out.Applied = p.Started, p.Since, p.Since
	}
	return out
}

// WentDownIn reports whether a host has gone down, for an unknown reason, since a rollout admitted it. The host may be nil.
func (h *Host) WentDownIn(id string) bool {
	p := h.In(id)
	return p.Admitted() && len(h.Falls) > 0 && h.Falls[len(h.Falls)-1] >= p.Started.Unix()
}
