package plan

import (
	"encoding/binary"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// protections sorts hosts into classes that the selectors of the stored policies cannot tell apart.
// Those selectors are then matched once per class, so that a host's cost does not grow with their number.
type protections struct {
	keys []selectorKey
	// classes[0] is that of all hosts if no stored limit applies.
	classes     []protection
	bySignature map[string]int32
}

// selectorKey is a label or fact that selectors ask for. values numbers the values that they name, from 1.
type selectorKey struct {
	name   string
	fact   bool
	values map[string]uint64
}

// protection is what protects one class of hosts.
type protection struct {
	frozenBy []*policy.Limits
	owners   map[*policy.Budget]*policy.Owner // filled by ownerOf
}

func newProtections(p *policy.Policy) protections {
	x := protections{classes: make([]protection, 1), bySignature: map[string]int32{}}
	all := slices.Clone(p.FrozenBy)
	for i := range p.Budgets {
		for _, owner := range p.Budgets[i].Owners {
			all = append(all, owner.Limits)
		}
	}
	if len(all) == 0 {
		x.bySignature[""] = 0
	}
	seen, values := map[*policy.Limits]bool{}, map[string]map[string]uint64{}
	for _, l := range all {
		if seen[l] {
			continue
		}
		seen[l] = true
		for _, term := range l.Select.Terms() {
			named := values[term.Key]
			if named == nil {
				named = map[string]uint64{}
				values[term.Key], x.keys = named, append(x.keys, selectorKey{term.Key, fleet.IsFact(term.Key), named})
			}
			for _, v := range term.Values {
				if named[v] == 0 {
					named[v] = uint64(len(named)) + 1
				}
			}
		}
	}
	return x
}

// classOf returns the index of a host's class.
func (x *protections) classOf(p *policy.Policy, l fleet.Labels) int32 {
	signature := make([]byte, 0, 32)
	for _, key := range x.keys {
		value, has := l[key.name]
		if key.fact {
			value, has = l.Fact(key.name)
		}
		var code uint64
		if has {
			code = 1 + key.values[value]
		}
		signature = binary.AppendUvarint(signature, code)
	}
	class, known := x.bySignature[string(signature)]
	if !known {
		class = int32(len(x.classes))
		x.bySignature[string(signature)] = class
		x.classes = append(x.classes, protection{policy.Selecting(p.FrozenBy, l), map[*policy.Budget]*policy.Owner{}})
	}
	return class
}

// ownerOf returns the policy for which a shared budget protects the class, or nil. l are the labels of one of its hosts.
func (c *protection) ownerOf(b *policy.Budget, l fleet.Labels) *policy.Owner {
	owner, known := c.owners[b]
	if !known {
		owner = b.OwnerOf(l)
		c.owners[b] = owner
	}
	return owner
}
