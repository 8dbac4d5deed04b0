package eligible

import (
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/vendors"
)

// blockedHere returns the choice of a host unless a local block keeps it from that. For package
// updates, see trials.obstacle.
func (e *Terms) blockedHere(h *inventory.HostStatus, c *choice) *choice {
	blocks := e.s.LocalBlocks()
	if len(blocks) == 0 || c.block != nil || c.set != nil {
		return c
	}
	in := blocks.ScopesOf(h.Labels)
	if bad, blocked := blocks.Bundle(in, c.live); blocked && inventory.Enabled(h.Report.Live) != c.live {
		return refusal(locallyBlocked(e.v.Catalog[c.live].Manifest.Name, bad))
	}
	for _, key := range e.targetKeys(c.Act()) {
		if bad, blocked := blocks.Target(in, key); blocked {
			return refusal(locallyBlocked(key, bad))
		}
	}
	return c
}

// targetKeys returns the keys of BadTargets that would block an order.
func (e *Terms) targetKeys(act state.Act) []string {
	t := e.Rollout.Policy.Target
	keys := []string{t.String()}
	switch {
	case act.BootsInto():
		keys = append(keys, policy.Target{Action: policy.Kernel, Name: act.Name}.String())
	case t.Action == policy.Shield:
		for _, module := range t.Modules() {
			keys = append(keys, policy.Target{Action: policy.Shield, Name: module}.String())
		}
	case t.Action == policy.Vendor:
		if order, err := vendors.ParseOrder(act.Name); err == nil {
			keys = append(keys, t.LevelKey(order.Kernel, order.Level))
		}
	}
	return keys
}

func locallyBlocked(name string, bad state.Bad) *Blocker {
	return Blocked(KindBad, endsByItself(bad.In(nil).NextTry())+`, or you run "`+state.AllowCommand(name)+`"`, "%s is blocked %s", name, bad.Origin()).since(bad.Rollout, bad.At)
}
