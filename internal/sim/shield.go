package sim

import (
	"github.com/afloat-project/afloat/internal/model/shield"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// shield is what the host says of its modules: it has been watched for long, and has used none.
func (h *host) shield(s *shard) *wire.Shield {
	if h.m == nil || len(h.m.rules.Orders) == 0 {
		if s.unshielded == nil {
			s.unshielded = wire.NewShield(shield.Usage{Watched: shield.MaxDays}, shield.Rules{})
		}
		return s.unshielded
	}
	return wire.NewShield(shield.Usage{Watched: shield.MaxDays}, h.m.rules)
}

// block carries out an order to block modules, each of which is a protocol of its own here.
func (h *host) block(_ *shard, text string) error {
	order, err := shield.ParseOrder(text)
	if err != nil {
		return err
	}
	on := shield.Host{Tree: shield.Tree{}, Usage: shield.Usage{Watched: shield.MaxDays}}
	for _, o := range append([]shield.Order{order}, h.m.rules.Orders...) {
		for _, name := range o.Modules {
			on.Tree[name] = shield.Module{Path: "net/" + name + ".ko"}
		}
	}
	rules, err := h.m.rules.Take(order, on)
	if err == nil {
		h.m.rules = rules
	}
	return err
}
