package eligible

import (
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/shield"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// blocks is the choice of an order to block modules. The host keeps its live patch.
func blocks(o shield.Order) *choice {
	return &choice{Task: Task{act: &state.Act{Action: wire.ActionShield, Name: o.String(), Was: o.Undo().String()}, keep: true}}
}

func orderShield(r *rollout.Rollout, t policy.Target, _ kernel.ID) *choice {
	return blocks(shield.Order{Rollout: r.ID, Modules: t.Modules(), Days: t.Unused, Until: t.Until})
}

func shieldHost(e *Terms, h *inventory.HostStatus, c *choice) *choice {
	if e.Rollout.Feed.ShieldedCVE() != "" {
		return cveShieldHost(e, h, c)
	}
	if Shielded(e.Rollout, h) {
		return &choice{block: Blocked(KindHas, "", "the modules are already blocked")}
	}
	if e.Rollout.Feed != nil {
		return feedShields(e, h)
	}
	return &choice{Task: c.Task, block: ShieldBlocker(e.v, e.Rollout.Policy.Target, h)}
}

// refuseShield refuses to block what any selected host uses, or may: the others are likely to
// need it too.
func refuseShield(v *inventory.Inventory, p *policy.Policy) (reason, hint string) {
	var clean []string // on all hosts so far
	if p.Target.Until == shield.UntilFixed {
		clean = slices.Clone(p.Target.Modules())
	}
	for _, id := range v.Hosts() {
		h := v.Host(id)
		if !p.Select.Matches(h.Labels) || Agentless(h) != nil {
			continue
		}
		clean = slices.DeleteFunc(clean, func(m string) bool { return !v.CVEs.Clean(m, h.Report.Kernel, nil) })
		if b := ShieldBlocker(v, p.Target, h); b != nil {
			return fmt.Sprintf("host %s: %s", h.Name, b.Reason),
				`run "afloat cve shield" to list the modules that can be blocked; or exclude the host with select, or lower target.unused`
		}
	}
	if len(clean) > 0 {
		return fmt.Sprintf("the block on %s would be lifted immediately: the server knows no open CVE in that module", clean[0]),
			`run "afloat cve update --send" to update the server's CVE data, or remove target.until to keep the block`
	}
	return "", ""
}

// Shielded says that a host has the order of a rollout to block modules, by its own word.
func Shielded(r *rollout.Rollout, h *inventory.HostStatus) bool {
	return slices.ContainsFunc(orders(h.Report), func(o shield.Order) bool { return o.Rollout == r.ID })
}

// lostShield names blocks that were lifted, or a module that is loaded without its fix.
func lostShield(s *state.State, v *inventory.Inventory, by *rollout.Rollout, h *inventory.HostStatus) string {
	if by.Feed != nil { // its blocks are lifted by fixes, and its policy watches the CVEs
		return ""
	}
	if !Shielded(by, h) {
		return "the module blocks were removed on the host"
	}
	for _, m := range by.Policy.Target.Modules() {
		if err := h.Report.Shield.Unused(0, m); err != nil {
			if l := Lift(s, v, h.Report); l == nil || !slices.Contains(l.Fixed[by.ID], m) {
				return err.Error() + " despite the shield"
			}
		}
	}
	return ""
}

func orders(r wire.Report) (out []shield.Order) {
	if r.Shield == nil {
		return nil
	}
	for _, text := range r.Shield.Orders {
		if o, err := shield.ParseOrder(text); err == nil {
			out = append(out, o)
		}
	}
	return out
}

// ShieldBlocker says why a host may not get the blocks of a target, nil if it may. The host
// judges that once more.
func ShieldBlocker(v *inventory.Inventory, t policy.Target, h *inventory.HostStatus) *Blocker {
	modules := t.Modules()
	for _, m := range modules {
		if v.CVEs.Forbids(m, h.Report.Kernel) {
			return Blocked(KindRemedy, "you start a rollout with another target", "%s is not a module that can be blocked in kernel %s", m, h.Report.Kernel.Release)
		}
	}
	if err := h.Report.Shield.Unused(t.Unused, modules...); err != nil {
		return Blocked(KindRemedy, "the modules have been unused for long enough", "%v", err)
	}
	return nil
}

// Lift says which of its blocks a host needs no longer, nil for none. A live patch counts once it
// is proven: a module that was loaded meanwhile would stay when it came off.
func Lift(s *state.State, v *inventory.Inventory, r wire.Report) *wire.Lift {
	all := orders(r)
	if len(all) == 0 {
		return nil
	}
	l := wire.Lift{Kernel: r.Kernel.BuildID, Fixed: map[string][]string{}}
	patch, m := v.InEffect(r)
	complete := patch.Partial == "" && m.Reboot != bundle.RebootRequired
	for _, o := range all {
		if by := s.Rollout(o.Rollout); by != nil && (by.Phase == rollout.PhaseReverting || by.Phase == rollout.PhaseReverted) {
			l.Reverted = append(l.Reverted, o.Rollout)
		}
		modules := fixed(v, o, r, nil)
		if more := fixed(v, o, r, m.CVEs); patch.Proven && complete && len(more) > len(modules) {
			modules, l.Live = more, patch.Bundle
		}
		if len(modules) > 0 {
			l.Fixed[o.Rollout] = modules
		}
	}
	if len(l.Fixed)+len(l.Reverted) == 0 {
		return nil
	}
	return &l
}

// fixed are the modules of an order whose fix a host has, if those CVEs are fixed live.
func fixed(v *inventory.Inventory, o shield.Order, r wire.Report, live []string) []string {
	switch {
	case o.Until == shield.UntilFixed:
		return slices.DeleteFunc(slices.Clone(o.Modules), func(m string) bool { return !v.CVEs.Clean(m, r.Kernel, live) })
	case o.Until != "" && (slices.Contains(live, o.Until) || v.CVEs.Case(cve.ID(o.Until), r.Kernel).Absent()):
		return o.Modules
	}
	return nil
}
