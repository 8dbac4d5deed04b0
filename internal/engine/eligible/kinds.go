package eligible

import (
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// kindRules is the engine's declaration of a kind of action. Every rule is optional: by default
// each selected host whose agent has the ability is ordered to act on the target's name.
type kindRules struct {
	target policy.Action
	// refuse returns why a new rollout may not start, or "".
	refuse func(*inventory.Inventory, *policy.Policy) (reason, hint string)
	// forKernel returns what hosts that run a kernel get. The result is cached.
	forKernel func(r *rollout.Rollout, t policy.Target, running kernel.ID) *choice
	// forHost refines that by the report of one host: it has the target, cannot take it, or needs another payload.
	forHost func(e *Terms, h *inventory.HostStatus, c *choice) *choice
	// byLastOrder: reports do not show the target, so a host has it if its last order was the same.
	byLastOrder bool
	// lost returns why a host that was done no longer has the target, or "".
	lost func(*state.State, *inventory.Inventory, *rollout.Rollout, *inventory.HostStatus) string
}

var kinds = []kindRules{
	{target: policy.Live, forHost: liveHost},
	{target: policy.Vendor, refuse: refuseVendor, forHost: vendorHost},
	{target: policy.Kernel, forKernel: bootKernel, forHost: byReport},
	{target: policy.Reboot, forHost: byReport},
	{target: policy.Restart, forHost: byReport},
	{target: policy.Module, byLastOrder: true},
	{target: policy.Replace, byLastOrder: true},
	{target: policy.Packages, forHost: updateHost},
	{target: policy.Shield, refuse: refuseShield, forKernel: orderShield, forHost: shieldHost, lost: lostShield},
}

var defaultRules kindRules

func rulesOf(target policy.Action) *kindRules {
	for i := range kinds {
		if kinds[i].target == target {
			return &kinds[i]
		}
	}
	return &defaultRules
}

// Refusal returns why the kind of a policy's target does not let a rollout start, or "".
func Refusal(v *inventory.Inventory, p *policy.Policy) (reason, hint string) {
	if refuse := rulesOf(p.Target.Action).refuse; refuse != nil {
		return refuse(v, p)
	}
	return "", ""
}

// Lost returns why a host that a rollout is done with no longer has its target, or "".
func (e *Terms) Lost(h *inventory.HostStatus) string {
	r := e.Rollout
	forCVE := r.Policy.Target.CVE || r.Feed.ShieldedCVE() != ""
	if forCVE && CoverOf(e.v, e.choice(h.Report.Kernel).fault, h.Report) == state.Exposed {
		return "exposed again: the live patch or shield was removed"
	}
	if lost := rulesOf(r.Policy.Target.Action).lost; lost != nil && !r.Policy.Target.CVE {
		return lost(e.s, e.v, r, h)
	}
	return ""
}

// order returns the choice of an action. was is the payload that reverts it, "" for none.
func order(t policy.Target, payload, was string) *choice {
	act := &state.Act{Action: t.Kind().Action, Name: payload, Was: was}
	// Another kernel, or another machine, has the live patch's fix or takes none of its code.
	return &choice{Task: Task{act: act, keep: payload == "" || !act.Action.EndsBoot()}}
}

func bootKernel(_ *rollout.Rollout, t policy.Target, running kernel.ID) *choice {
	switch {
	case running.Named(t.Name):
		return &choice{block: Blocked(KindHas, "", "already runs kernel %s", t.Name)}
	case t.Name == "":
		return order(t, "", "")
	}
	return order(t, t.Name, running.Release)
}
