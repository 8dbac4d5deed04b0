package eligible

import (
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// vendorBlocks returns a blocker if a vendor has patched the host's kernel: afloat's live patch would
// replace the vendor's, or patch the same code twice.
func vendorBlocks(r *wire.Report) *Blocker {
	v := r.Vendor.Value()
	if !v.Active {
		return nil
	}
	return Blocked(KindForeign, "you use target.vendor for this host, or its administrator removes those live patches", "runs live patches of the vendor %s", v.Name)
}

// liveHost keeps a live patch, but not its fallback, from a host with a vendor's.
func liveHost(e *Terms, h *inventory.HostStatus, c *choice) *choice {
	if b := vendorBlocks(&h.Report); b != nil && c.act == nil {
		return &choice{block: b}
	}
	if e.Rollout.Policy.Target.Feed != "" {
		return feedHost(e, h, c)
	}
	return c
}

func refuseVendor(v *inventory.Inventory, p *policy.Policy) (reason, hint string) {
	if v.Board != nil && p.Target.Level == "" {
		return "a sharded fleet needs target.level, because each shard would freeze its own", `run "afloat host explain HOST" to see the newest level`
	}
	return "", ""
}

// VendorRevert returns how a host would revert a new level of its vendor.
func VendorRevert(r *wire.Report) vendors.Revert {
	way := r.Vendor.Value().Revert
	canReboot := way == vendors.RevertReboot && r.Can(wire.ActionReboot)
	if way == vendors.RevertLive || canReboot {
		return way
	}
	return vendors.RevertNever
}

// vendorHost returns the order for a host that runs an older level than the rollout froze for its kernel.
func vendorHost(e *Terms, h *inventory.HostStatus, _ *choice) *choice {
	r, t := &h.Report, e.Rollout.Policy.Target
	v, order := r.Vendor.Value(), t.VendorOrder(r.Kernel.Release, e.Rollout.Kernels[r.Kernel.Release])
	cannot := func(frees, why string) *choice { return &choice{block: Blocked(KindAbility, frees, "%s", why)} }
	switch {
	case v.Name != "" && v.Name != order.Vendor:
		return cannot("you select only hosts of that vendor", "uses the vendor "+string(v.Name))
	case order.Level != "" && !vendors.Older(v.Level, order.Level):
		return has("already runs level " + v.Level)
	case !r.Can(wire.ActionVendor):
		return cannot(enableOnHost, r.Cannot(wire.ActionVendor))
	case v.Error != "":
		return cannot("the vendor's tools work again", v.Error)
	case order.Level == "" && t.Level == "" && !vendors.Older(v.Level, v.Latest):
		return has("the vendor has no newer level for its kernel")
	case order.Level == "" && !vendors.Older(v.Latest, t.Level):
		return cannot("you start a new rollout", "no host with its kernel had listed the vendor's levels when the rollout started")
	}
	if bad, blocked := blockedLevel(e.s, t, order); blocked {
		name := t.LevelKey(order.Kernel, order.Level)
		if _, named := e.s.BadTargets[name]; !named { // an aborted rollout blocks its levels together
			name = bad.Rollout
		}
		return &choice{block: Blocked(KindBad, `you run "`+state.AllowCommand(name)+`", or the vendor publishes a newer level`,
			"level %s is blocked since rollout %s: %s", order.Level, bad.Rollout, bad.Reason).since(bad.Rollout, bad.At)}
	}
	switch {
	case order.Level == "" || vendors.Older(v.Latest, order.Level):
		return cannot("the host sees that level", "the vendor does not offer the rollout's level to this host")
	case v.Name.Vendor().NewestOnly && v.Latest != order.Level:
		return cannot("you start a new rollout", "its client can apply only the newest level, "+v.Latest+", which this rollout has not tested")
	case inventory.Enabled(r.Live) != "":
		return &choice{block: Blocked(KindForeign, "you revert that rollout, or reboot the host into another kernel", "runs afloat's own live patch, which the vendor's would replace")}
	}
	return &choice{Task: Task{act: VendorAct(order, VendorRevert(r) != vendors.RevertNever), keep: true}}
}

// blockedLevel reports whether a level was reverted, or hosts crashed with it in an aborted rollout.
func blockedLevel(s *state.State, t policy.Target, o vendors.Order) (state.Bad, bool) {
	if bad, blocked := s.BadTargets[t.LevelKey(o.Kernel, o.Level)]; blocked {
		return bad, true
	}
	for _, id := range s.RolloutIDs {
		if r := s.Rollout(id); state.Suspect(r) && r.Policy.Target.Action == policy.Vendor && r.Policy.Target.VendorOrder(o.Kernel, r.Kernels[o.Kernel]) == o {
			return state.Bad{Rollout: r.ID, Reason: "hosts crashed, and the rollout was aborted", At: r.Since}, true
		}
	}
	return state.Bad{}, false
}

// VendorAct returns the action that applies a level. It has no way back unless reversible is set.
func VendorAct(o vendors.Order, reversible bool) *state.Act {
	act := &state.Act{Action: wire.ActionVendor, Name: o.String()}
	if reversible {
		act.Was = o.Reversed().String()
	}
	return act
}
