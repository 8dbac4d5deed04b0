package eligible

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Chooser picks each host's packages from one catalog.
type Chooser struct {
	packages.Catalog
	// versions has the positions of the entries of each package.
	versions map[binary][]int
	// pinned are the updates whose version the policy names. Hosts get them whatever they are offered.
	pinned  map[packages.Release]bool
	options *policy.PackageOptions
}

type binary struct{ name, arch string }

// NewChooser returns the Chooser for one platform of a rollout's sets.
func NewChooser(sets []packages.Set, on packages.Platform, p *policy.Policy) *Chooser {
	c := &Chooser{packages.CatalogOf(sets, on), map[binary][]int{}, map[packages.Release]bool{}, &p.Packages}
	exact := named(p.Target)
	for i, e := range c.Entries {
		id := binary{e.Name, e.Arch}
		if c.versions[id] = append(c.versions[id], i); exact[e.Name] == e.Version {
			c.pinned[e.Release] = true
		}
	}
	return c
}

// Any admits every entry.
func Any(packages.Entry) bool { return true }

// newest returns the position of the newest version of a package that fits, or -1.
func (c *Chooser) newest(format packages.Format, id binary, fits func(packages.Entry) bool) int {
	best := -1
	for _, i := range c.versions[id] {
		if e := c.Entries[i]; fits(e) && (best < 0 || format.Compare(e.Version, c.Entries[best].Version) > 0) {
			best = i
		}
	}
	return best
}

// Upgrade returns the position of the entry that a pending update is upgraded to, or -1. That is the
// newest one which is not newer than the host's own offer: its repositories cannot have a later one.
func (c *Chooser) Upgrade(format packages.Format, u *packages.Update, allowed func(packages.Entry) bool) int {
	return c.newest(format, binary{u.Name, u.Arch}, func(e packages.Entry) bool {
		upgrades := !e.Dependency && u.Installed != "" && format.Compare(u.Installed, e.Version) < 0
		if !upgrades {
			return false
		}
		available := c.pinned[e.Release] || format.Compare(e.Version, u.Version) <= 0
		if !available || !allowed(e) {
			return false
		}
		// Hosts may disagree about the source of a package: released agents add its epoch on dnf hosts.
		hasOtherName := e.Version == u.Version && e.Release != u.Release()
		return !hasOtherName || allowed(packages.Entry{Package: e.Package, Release: u.Release()})
	})
}

// unlessExcluded narrows allowed to the sources that the policy does not exclude on a host.
func (c *Chooser) unlessExcluded(l *packages.List, allowed func(packages.Entry) bool) func(packages.Entry) bool {
	excluded := c.options.ExcludedSources(l)
	return func(e packages.Entry) bool { return !excluded[e.Release.Source()] && allowed(e) }
}

// Choose returns what a host with a list of pending updates gets of the allowed entries.
func (c *Chooser) Choose(l *packages.List, allowed func(packages.Entry) bool) packages.Picked {
	allowed = c.unlessExcluded(l, allowed)
	var install []int
	for i := range l.Updates {
		if at := c.Upgrade(l.Format, &l.Updates[i], allowed); at >= 0 && !l.Updates[i].Held {
			install = append(install, at)
		}
	}
	return c.withDependencies(l, install, allowed)
}

// Newest returns the newest allowed version of every package, whatever the host's list says.
func (c *Chooser) Newest(l *packages.List, allowed func(packages.Entry) bool) packages.Picked {
	allowed = c.unlessExcluded(l, allowed)
	var install []int
	for id := range c.versions {
		if at := c.newest(l.Format, id, func(e packages.Entry) bool { return !e.Dependency && allowed(e) }); at >= 0 {
			install = append(install, at)
		}
	}
	return c.withDependencies(l, install, allowed)
}

func (c *Chooser) withDependencies(l *packages.List, install []int, allowed func(packages.Entry) bool) packages.Picked {
	slices.Sort(install)
	p := packages.Picked{Catalog: c.Catalog, Install: slices.Compact(install)}
	if len(install) == 0 {
		return p
	}
	offered, taken := map[binary]*packages.Update{}, map[binary]bool{}
	for i := range l.Updates {
		offered[binary{l.Updates[i].Name, l.Updates[i].Arch}] = &l.Updates[i]
	}
	for _, i := range p.Install {
		taken[binary{c.Entries[i].Name, c.Entries[i].Arch}] = true
	}
	for id := range c.versions {
		u := offered[id]
		at := c.newest(l.Format, id, func(e packages.Entry) bool {
			if u == nil {
				return e.Dependency && allowed(e)
			}
			mayBePulledIn := e.Dependency || u.Installed == "" // what other hosts upgrade may be new on this one
			return mayBePulledIn && l.Format.Compare(e.Version, u.Version) <= 0 && allowed(e)
		})
		if at >= 0 && !taken[id] {
			p.Dependencies = append(p.Dependencies, at)
		}
	}
	slices.Sort(p.Dependencies)
	return p
}

// Changes returns the pending updates of a host that the catalog upgrades, and those that it would
// upgrade if the host's administrator did not hold them.
func (c *Chooser) Changes(l *packages.List) (upgraded, held []*packages.Update) {
	allowed := c.unlessExcluded(l, Any)
	for i := range l.Updates {
		switch u := &l.Updates[i]; {
		case c.Upgrade(l.Format, u, allowed) < 0:
		case u.Held:
			held = append(held, u)
		default:
			upgraded = append(upgraded, u)
		}
	}
	return upgraded, held
}

// Choosers makes the Chooser of each platform of a rollout once.
type Choosers struct {
	Sets   []packages.Set
	Policy *policy.Policy
	made   map[packages.Platform]*Chooser
}

// maxPlatforms is more than a fleet has. Hosts may invent any number.
const maxPlatforms = 1000

// On returns the Chooser of a platform.
func (all *Choosers) On(on packages.Platform) *Chooser {
	if all.made[on] == nil {
		if all.made == nil || len(all.made) >= maxPlatforms {
			all.made = map[packages.Platform]*Chooser{}
		}
		all.made[on] = NewChooser(all.Sets, on, all.Policy)
	}
	return all.made[on]
}
