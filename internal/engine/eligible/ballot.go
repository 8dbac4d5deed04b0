package eligible

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// maxVersions limits the versions of one source in a set, so that a few hosts cannot fill it.
const maxVersions = 8

// ballot collects the updates that the hosts of one platform are offered.
type ballot struct {
	platform packages.Platform
	format   packages.Format
	filter   *Filter
	// promotion is nil without packages.from.
	promotion *promotion
	fleet     fleetVersions
	sources   map[string]source
}

// source has the offered versions of one source package.
type source map[packages.Release]*offer

// offer is one version of a source package.
type offer struct {
	release  packages.Release
	hosts    int
	binaries map[packages.Package]*candidate
	// ripe is when the first of its binaries reaches the minimum age.
	ripe time.Time
}

// candidate is one version of a binary package.
type candidate struct {
	packages.Package
	// installed: a host has an older version. upgradable: one of those hosts does not hold it.
	installed, upgradable bool
	match                 Match
	// added: it would be new on a host.
	added bool
	// excluded is the best match among the hosts on which the policy excludes its source, which do not count otherwise.
	excluded Match
}

// installable reports whether any host could install the package: as an upgrade, or because it is new to all.
func (c candidate) installable() bool {
	onlyNew := c.added && !c.installed
	return c.upgradable || onlyNew
}

// add counts a list that n hosts report. The result does not depend on the order of the lists.
func (b *ballot) add(updates *inventory.Updates, l *packages.List, n int) {
	b.format = max(b.format, l.Format)
	counted, excluded := map[*offer]bool{}, b.filter.policy.Packages.ExcludedSources(l)
	count := func(u *packages.Update, match Match) {
		o := b.offer(u.Release())
		if !counted[o] {
			counted[o], o.hosts = true, o.hosts+n
		}
		if b.filter.policy.Packages.MinAge > 0 {
			if ripe := b.filter.RipeAt(updates, l, u); len(o.binaries) == 0 || ripe.Before(o.ripe) {
				o.ripe = ripe
			}
		}
		c := o.binaries[u.Package]
		if c == nil {
			c = &candidate{Package: u.Package}
			o.binaries[u.Package] = c
		}
		switch {
		case excluded[u.Release().Source()]:
			c.excluded = max(c.excluded, match)
		case u.Installed == "":
			c.added = true
		default:
			c.installed, c.upgradable, c.match = true, c.upgradable || !u.Held, max(c.match, match)
		}
	}
	for i := range l.Updates {
		u := &l.Updates[i]
		security := u.Installed != "" && updates.IsSecurity(l, u)
		match := b.filter.Match(l.Platform, u, security)
		count(u, match)
		if older := b.promotion.substitute(l.Format, u); older != nil {
			u, match = older, min(match, b.filter.Match(l.Platform, older, security)) // it may lack the wanted fix
			count(u, match)
		}
		older := b.fleet.substitute(l.Format, u)
		stillWanted := older != nil && match.Selected() && b.filter.Match(l.Platform, older, security).Selected()
		if stillWanted && b.promotion.allows(older.Release(), false) {
			b.fleet.replaced[u.Release()] = true
			count(older, match)
		}
	}
}

func (b *ballot) offer(release packages.Release) *offer {
	s := b.sources[release.Source()]
	if s == nil {
		s = source{}
		b.sources[release.Source()] = s
	}
	if s[release] == nil {
		s[release] = &offer{release: release, binaries: map[packages.Package]*candidate{}}
	}
	return s[release]
}

// offers returns the versions of a source that most hosts are offered, newer ones first among equals.
func (b *ballot) offers(s source) []*offer {
	all := slices.SortedFunc(maps.Values(s), func(x, y *offer) int {
		return cmp.Or(y.hosts-x.hosts, b.format.Compare(y.release.Version(), x.release.Version()), cmp.Compare(y.release, x.release))
	})
	return all[:min(len(all), maxVersions)]
}

// candidates returns the binaries of an offer, sorted.
func (o *offer) candidates() (all []candidate) {
	for _, c := range o.binaries {
		all = append(all, *c)
	}
	slices.SortFunc(all, func(x, y candidate) int { return cmp.Or(x.Compare(y.Package), cmp.Compare(x.Version, y.Version)) })
	return all
}
