package sim

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/shield"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// shield is what the host says of its modules: it has been watched for long, and has used none
// but those of LoadModule.
func (h *host) shield(s *shard) *wire.Shield {
	if h.m == nil || len(h.m.rules.Orders) == 0 {
		if usage := h.moduleUsage(); usage.Used != nil {
			return wire.NewShield(usage, shield.Rules{})
		}
		if s.unshielded == nil {
			s.unshielded = wire.NewShield(shield.Usage{Watched: shield.MaxDays}, shield.Rules{})
		}
		return s.unshielded
	}
	return wire.NewShield(h.moduleUsage(), h.m.rules)
}

// block carries out an order to block modules.
func (h *host) block(_ *shard, text string) error {
	order, err := shield.ParseOrder(text)
	if err != nil {
		return err
	}
	rules, err := h.m.rules.Take(order, h.shieldHost(order.Modules...))
	if err == nil {
		h.m.rules = rules
	}
	return err
}

// shieldHost describes the modules of the host's orders, and more. Each is a protocol of its own.
func (h *host) shieldHost(more ...string) shield.Host {
	on := shield.Host{Tree: shield.Tree{}, Usage: h.moduleUsage()}
	for _, name := range append(h.m.rules.Modules(), more...) {
		on.Tree[name] = shield.Module{Path: "net/" + name + ".ko"}
	}
	if h.parts != nil {
		on.Fixed = h.parts.fixedModules
	}
	return on
}

func (h *host) moduleUsage() shield.Usage {
	u := shield.Usage{Watched: shield.MaxDays}
	if h.parts != nil && len(h.parts.loaded) > 0 {
		u.Used = map[string]int{}
		for _, name := range h.parts.loaded {
			u.Used[name] = shield.Loaded
		}
	}
	return u
}

// settleShields lifts and restores blocks, as the executor does.
func (h *host) settleShields(s *shard, now time.Duration) {
	if h.m == nil || len(h.m.rules.Orders) == 0 {
		return
	}
	var proven bundle.Digest
	if kept := h.j.Kept; kept != nil && kept.Proven {
		proven = kept.Digest
	}
	if proven != h.parts.proven {
		h.parts.proven, h.told = proven, told{}
	}
	var gone []string
	h.parts.fixedModules, gone = converge.Lifted(h.j, *h.observe(s, now))
	rules := h.m.rules.Without(gone...).Settle(h.shieldHost())
	if len(rules.Orders) < len(h.m.rules.Orders) || !slices.Equal(rules.Blocked, h.m.rules.Blocked) {
		h.m.rules, h.told = rules, told{}
	}
}

// LoadModule makes a host use a module, or else count it as long unused. It needs ModelParts.
func (a *Agents) LoadModule(i int, name string, loaded bool) {
	p := a.w.hosts[i].parts
	p.loaded = slices.DeleteFunc(p.loaded, func(m string) bool { return m == name })
	if loaded {
		p.loaded = append(p.loaded, name)
	}
	a.Resend(i)
}

// Unshield does what "afloat-agent unshield" does.
func (a *Agents) Unshield(i int) {
	if m := a.w.hosts[i].m; m != nil {
		m.rules = shield.Rules{}
	}
	a.Resend(i)
}
