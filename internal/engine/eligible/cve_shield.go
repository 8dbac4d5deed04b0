package eligible

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/shield"
)

// CVEShield is the shield that hosts lack against one exploited CVE without a live patch.
type CVEShield struct {
	CVE cve.ID
	// Modules are those to block on the Hosts that can take the shield, sorted.
	Modules []string
	Hosts   int
	// Partial is set if the fix also changes code that cannot be blocked, so that hosts stay exposed.
	Partial bool
	// Unable counts the exposed hosts that cannot, and Why names the first one and its reason.
	Unable int
	Why    string
}

// ShieldableExploits returns the exploited CVEs of a kernel that its newest live patch leaves open,
// each limited to the part that can be blocked.
func ShieldableExploits(v *inventory.Inventory, k kernel.ID, newest bundle.Manifest) (out []cve.Case) {
	for _, c := range v.CVEs.ExploitedIn(k) {
		if part := c.BlockablePart(); part.Blockable() && !slices.Contains(newest.CVEs, string(c.Record.ID)) {
			out = append(out, part)
		}
	}
	return out
}

// CVEShields returns the shields that the hosts of a feed policy lack, by CVE. It leaves out a host
// if skip, which may be nil, returns true.
func CVEShields(s *state.State, v *inventory.Inventory, p *policy.Policy, skip func(*inventory.HostStatus, *cve.Case) bool) []*CVEShield {
	lines, within := v.FeedLines(p.Target.Feed), s.Within(p.Select)
	byKernel, found := map[kernel.ID][]cve.Case{}, map[cve.ID]*CVEShield{}
	for _, id := range v.Hosts() {
		h := v.Host(id)
		k := h.Report.Kernel
		cases, known := byKernel[k]
		if !known {
			cases = ShieldableExploits(v, k, NewestUsable(within, v, lines[k]))
			byKernel[k] = cases
		}
		if len(cases) == 0 || !p.Select.Matches(h.Labels) {
			continue
		}
		for i := range cases {
			c := &cases[i]
			skipped := skip != nil && skip(h, c)
			if skipped || takesNoOrders(s, h) || protectedUntilFixed(v, h, *c) {
				continue
			}
			if found[c.Record.ID] == nil {
				found[c.Record.ID] = &CVEShield{CVE: c.Record.ID}
			}
			switch x, err := found[c.Record.ID], NoAutomaticShield(s, v, h, *c, p.Target.Unused); {
			case err == nil:
				x.addHost(c.In)
				x.Partial = x.Partial || !v.CVEs.Case(x.CVE, k).Blockable()
			case CoverOf(v, *c, h.Report) == state.Exposed:
				x.addUnable(h.Name, err)
			}
		}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b *CVEShield) int { return cmp.Compare(a.CVE, b.CVE) })
}

func (x *CVEShield) addHost(modules []string) {
	x.Hosts++
	for _, m := range modules {
		if at, listed := slices.BinarySearch(x.Modules, m); !listed {
			x.Modules = slices.Insert(x.Modules, at, m)
		}
	}
}

func (x *CVEShield) addUnable(host string, why error) {
	x.Unable++
	if x.Why == "" {
		x.Why = host + ": " + why.Error()
	}
}

// protectedUntilFixed reports whether a host runs the fix of a CVE, or has a shield that ends with
// that fix. Any other shield of the same module may end sooner.
func protectedUntilFixed(v *inventory.Inventory, h *inventory.HostStatus, c cve.Case) bool {
	cover := CoverOf(v, c, h.Report)
	if cover != state.ByShield {
		return cover != state.Exposed
	}
	return slices.ContainsFunc(orders(h.Report), func(o shield.Order) bool {
		return o.Until == string(c.Record.ID) && CoversModules(o.Modules, c.In)
	})
}

// CoversModules reports whether blocked has every module of needed.
func CoversModules(blocked, needed []string) bool {
	return !slices.ContainsFunc(needed, func(m string) bool { return !slices.Contains(blocked, m) })
}

// NoAutomaticShield returns why a feed policy cannot block the modules of a CVE on a host, or nil.
func NoAutomaticShield(s *state.State, v *inventory.Inventory, h *inventory.HostStatus, c cve.Case, days int) error {
	if err := noShield(h, c, days); err != nil {
		return err
	}
	if !MayShield(v, h) {
		return fmt.Errorf("the host has too many shields (limit: %d)", shield.MaxOrders)
	}
	local := s.LocalBlocks()
	for _, module := range c.In {
		t := policy.Target{Action: policy.Shield, Name: module}
		bad, reverted := s.TargetReverted(t)
		if !reverted {
			bad, reverted = local.Target(local.ScopesOf(h.Labels), t.String())
		}
		if reverted {
			return fmt.Errorf(`the shield of %s was reverted; to allow it again, run "%s"`, module, state.AllowCommand(bad.Rollout))
		}
	}
	return nil
}

// cveShieldHost orders a host to block the modules that the rollout's CVE is in on its kernel.
func cveShieldHost(e *Terms, h *inventory.HostStatus, c *choice) *choice {
	t := e.Rollout.Policy.Target
	if protectedUntilFixed(e.v, h, c.fault) {
		return has("already has the fix or a shield for " + t.Until)
	}
	if err := NoAutomaticShield(e.s, e.v, h, c.fault, t.Unused); err != nil {
		return refusal(Blocked(KindRemedy, "the host runs the fix for "+t.Until+", or can be shielded", "%v", err))
	}
	if !CoversModules(e.Rollout.Feed.Shields, c.fault.In) {
		return refusal(Blocked(KindRemedy, "a later rollout blocks them", "its kernel has %s in other modules: %s", t.Until, strings.Join(c.fault.In, ", ")))
	}
	return blocks(shield.Order{Rollout: e.Rollout.ID, Modules: c.fault.In, Days: t.Unused, Until: t.Until})
}
