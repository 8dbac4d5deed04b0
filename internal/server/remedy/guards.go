package remedy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// guard is a stored policy whose safeguards a fix takes over for the hosts that it selects.
type guard struct {
	*policy.Policy
	written *syntax.Node
	filter  *eligible.Filter
	// excluded caches the result of excluding for each list, by source package. Many hosts share a list.
	excluded map[*packages.List]map[string][]string
}

// guards are sorted by name.
type guards []*guard

func (f Fleet) guards() (all guards, _ error) {
	for _, name := range slices.Sorted(maps.Keys(f.State.Standing)) {
		text := f.State.Standing[name].Text
		p, err := policy.ReadStored(text)
		if err == nil && p.Target.CVE && eligible.IsPackageCVE(f.State, f.Inventory, p.Target.SingleCVE()) {
			p, err = policy.ReadStored(string(policy.ForPackageCVE([]byte(text))))
		}
		written, unreadable := syntax.YAML([]byte(text))
		if err := cmp.Or(err, unreadable); err != nil {
			return nil, &Error{reason.InvalidState, fmt.Sprintf("the safeguards of policy %s cannot be read: %v", name, err), "apply the policy again, or delete it"}
		}
		all = append(all, &guard{p, written, eligible.FilterOf(f.Inventory, p), map[*packages.List]map[string][]string{}})
	}
	return all, nil
}

// key returns a value of the policy as it was written, or nil.
func (g *guard) key(path ...string) *syntax.Node {
	n := g.written
	for _, key := range path {
		i := slices.IndexFunc(n.Fields, func(f syntax.Field) bool { return f.Key == key })
		if i < 0 {
			return nil
		}
		n = n.Fields[i].Value
	}
	return n
}

// restricts reports whether the policy has checks, exclusions or exemptions from restarts.
func (g *guard) restricts() bool {
	return len(g.Checks)+len(g.Packages.Exclude)+len(g.Restarts.Never) > 0 || g.Packages.Then == packages.ThenNothing
}

func (all guards) where(keep func(*guard) bool) (out guards) {
	for _, g := range all {
		if keep(g) {
			out = append(out, g)
		}
	}
	return out
}

func (all guards) of(h *host) guards {
	return all.where(func(g *guard) bool { return g.Select.Matches(h.Labels) })
}

func (all guards) names() (names []string) {
	for _, g := range all {
		names = append(names, g.Name)
	}
	return names
}

// pacing returns the policies that set the pace and order of a remedy: those that make such changes
// themselves, or else all that take hosts out of service.
func (all guards) pacing(m method) guards {
	if !m.drains() {
		return all.where(func(g *guard) bool { return g.Target.LivePatches() })
	}
	userspace := all.where(func(g *guard) bool { return g.Target.Userspace() })
	if len(userspace) > 0 && !m.reboots() {
		return userspace
	}
	return all.where(func(g *guard) bool { return g.MayDrain() || g.Debt.Reboot > 0 })
}

// restartsNothing returns the policy that leaves restarts to the operator, or nil.
func (all guards) restartsNothing() *guard {
	return cmp.Or(all.where(func(g *guard) bool { return g.Packages.Then == packages.ThenNothing })...)
}

// rules returns the restart rules and exclusions of all policies, without the patterns in except.
func (all guards) rules(except ...string) (r restart.Rules) {
	for _, g := range all {
		r.Never = appendNew(r.Never, g.Restarts.Never...)
		r.Always = append(r.Always, g.Restarts.Always...)
		r.Excluded = appendNew(r.Excluded, g.Packages.Exclude...)
	}
	r.Excluded = slices.DeleteFunc(r.Excluded, func(pattern string) bool { return slices.Contains(except, pattern) })
	r.Always = slices.DeleteFunc(r.Always, func(t restart.Trigger) bool {
		service := restart.Service{Unit: strings.TrimSuffix(t.Unit, ".service") + ".service"}
		return slices.ContainsFunc(r.Never, service.Named)
	})
	return r
}

// excluding returns the policy's patterns that exclude an update of a list.
func (g *guard) excluding(l *packages.List, u *packages.Update) []string {
	bySource := g.excluded[l]
	if bySource == nil {
		bySource = map[string][]string{}
		for _, pattern := range g.Packages.Exclude {
			one := policy.PackageOptions{Exclude: []string{pattern}}
			for source := range one.ExcludedSources(l) {
				bySource[source] = append(bySource[source], pattern)
			}
		}
		g.excluded[l] = bySource
	}
	return bySource[u.Release().Source()]
}

// exclusion returns the policy that excludes an update. If another policy of the host installs the update
// all the same, it returns the patterns that are overruled instead.
func (all guards) exclusion(v *inventory.Inventory, l *packages.List, u *packages.Update) (by *guard, overruled []string) {
	wanted := false
	for _, g := range all {
		if patterns := g.excluding(l, u); len(patterns) > 0 {
			by, overruled = g, append(overruled, patterns...)
		} else if g.Target.Action == policy.Packages && g.filter.Match(l.Platform, u, v.Updates.IsSecurity(l, u)).Selected() {
			wanted = true
		}
	}
	if wanted {
		return nil, overruled
	}
	return by, nil
}

// freeze describes a freeze of the policies that is in effect, or returns "".
func (all guards) freeze(wall time.Time) string {
	for _, g := range all {
		if l := g.Limits(); l != nil {
			if f, frozen := l.FreezeAt(wall); frozen {
				return l.Describe(f)
			}
		}
	}
	return ""
}
