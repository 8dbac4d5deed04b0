package shield

import (
	"fmt"
	"slices"
	"strings"
)

// Rules are afloat's file in modprobe.d. It holds the orders too, so that removing it leaves
// nothing from which a block could come back.
type Rules struct {
	Orders  []Order
	Blocked []string // sorted
}

const orderMark = "# order "

// String is the file, "" where there is to be none.
func (r Rules) String() string {
	if len(r.Orders) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("# Written by afloat-agent. `afloat-agent unshield` lifts every block.\n")
	for _, o := range r.Orders {
		fmt.Fprintf(&b, "%s%s\n", orderMark, o)
	}
	for _, name := range r.Blocked {
		fmt.Fprintf(&b, "install %s /bin/false\n", name)
	}
	return b.String()
}

// ParseRules reads what String wrote, and passes over all else.
func ParseRules(text string) (r Rules) {
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), orderMark); ok && len(r.Orders) < MaxOrders {
			if o, err := ParseOrder(rest); err == nil {
				r.Orders = append(r.Orders, o)
			}
		} else if f := strings.Fields(line); len(f) == 3 && f[0] == "install" && namePattern().MatchString(f[1]) {
			r.Blocked = append(r.Blocked, f[1])
		}
	}
	return r
}

// Host is what blocks on one host go by.
type Host struct {
	Tree  Tree
	Usage Usage
	// Overruled are modules that modprobe would load in spite of a block, by what else it is told.
	Overruled []string
	// Fixed are the modules whose fix is in, by the rollout that blocked them.
	Fixed map[string][]string
}

func (h Host) overruled(name string) bool { return slices.Contains(h.Overruled, name) }

// Take is the rules with an order carried out, or why it is refused as a whole.
func (r Rules) Take(o Order, h Host) (Rules, error) {
	if r = r.Without(o.Rollout); len(o.Modules) == 0 {
		return r.Settle(h), nil
	}
	if err := h.Tree.checkAll(o.Modules); err != nil {
		return Rules{}, err
	}
	if i := slices.IndexFunc(o.Modules, h.overruled); i >= 0 {
		return Rules{}, fmt.Errorf("%s cannot be blocked: a softdep or install line in modprobe.d overrides the rule", o.Modules[i])
	}
	if err := h.Usage.Check(o.Days, h.Tree.affected(o.Modules...)...); err != nil {
		return Rules{}, err
	}
	if len(r.Orders) >= MaxOrders {
		r.Orders = slices.DeleteFunc(r.Orders, func(old Order) bool { return slices.Equal(old.Modules, h.Fixed[old.Rollout]) })
	}
	if len(r.Orders) >= MaxOrders {
		return Rules{}, fmt.Errorf("this host has too many shields (limit: %d); revert an earlier shield rollout", MaxOrders)
	}
	r.Orders = append(r.Orders, o)
	return r.Settle(h), nil
}

// Without drops the orders of rollouts, with their blocks.
func (r Rules) Without(rollouts ...string) Rules {
	r.Orders = slices.DeleteFunc(slices.Clone(r.Orders), func(o Order) bool { return slices.Contains(rollouts, o.Rollout) })
	wanted := r.Modules()
	r.Blocked = slices.DeleteFunc(slices.Clone(r.Blocked), func(name string) bool { return !slices.Contains(wanted, name) })
	return r
}

// Modules are those that the orders name.
func (r Rules) Modules() (names []string) {
	for _, o := range r.Orders {
		names = append(names, o.Modules...)
	}
	return names
}

// Settle blocks what the orders want, but for what is fixed, has come into use, or is needed by
// the kernel that runs now. So a block is back when its fix is taken off again.
func (r Rules) Settle(h Host) Rules {
	var blocked []string
	for _, o := range r.Orders {
		for _, name := range o.Modules {
			used := slices.ContainsFunc(h.Tree.affected(name), func(m string) bool {
				ago, known := h.Usage.Used[m]
				return known && ago < o.Days
			})
			if !slices.Contains(h.Fixed[o.Rollout], name) && !used && !h.overruled(name) && h.Tree.Check(name) == nil {
				blocked = append(blocked, name)
			}
		}
	}
	slices.Sort(blocked)
	return Rules{r.Orders, slices.Compact(blocked)}
}
