package sim

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// behavior is the simulator's declaration of a kind of action. Every field is optional: by default
// an action takes the group's time for act, and only the faults of its drain and probes fail it.
type behavior struct {
	action wire.Action
	// takes returns how long the action takes on average.
	takes func(takes) time.Duration
	// begin changes the host when the action starts.
	begin func(*host, *shard, converge.Action)
	// finish changes the host when an action in place ends. An error fails the action.
	finish func(h *host, s *shard, payload string) error
	// has reports whether a host has a target. By default, that is the payload of its last action.
	has func(*host, policy.Target) bool
}

var behaviors = []behavior{
	{action: wire.ActionReboot, takes: func(t takes) time.Duration { return t.boot }, begin: (*host).pickKernel, finish: (*host).softRebooted,
		has: func(h *host, t policy.Target) bool {
			return h.kernel.Named(t.Name) || t.Name == "" && h.j.LastExecuted != ""
		}},
	{action: wire.ActionReplace, takes: func(t takes) time.Duration { return t.replace }, begin: (*host).remake,
		has: func(h *host, t policy.Target) bool { return h.m != nil && h.m.image == t.Name }},
	{action: wire.ActionServices, finish: (*host).restarted},
	{action: wire.ActionShield, finish: (*host).block,
		has: func(h *host, t policy.Target) bool {
			return h.m != nil && slices.Contains(h.m.rules.Blocked, t.Modules()[0])
		}},
}

func behaviorOf(a wire.Action) behavior {
	for _, b := range behaviors {
		if b.action == a {
			return b
		}
	}
	return behavior{}
}

// of returns how long an action takes on average, without the drain and the probes.
func (t takes) of(a wire.Action) time.Duration {
	if takes := behaviorOf(a).takes; takes != nil {
		return takes(t)
	}
	return t.act
}
