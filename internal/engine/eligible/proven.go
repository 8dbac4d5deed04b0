package eligible

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Proven returns the proven updates that a host lacks and the catalog does not have, with the
// dependencies that they may need, or nil. versions returns those of a source that are proven.
func (c *Chooser) Proven(l *packages.List, p *policy.Policy, versions func(source string) []string, allowed func(packages.Entry) bool) *packages.Set {
	excluded := p.Packages.ExcludedSources(l)
	var entries []packages.Entry
	for i := range l.Updates {
		u := &l.Updates[i]
		excludedByPolicy := excluded[u.Release().Source()] || p.Packages.Excludes(u.Name)
		if u.Held || u.Name == serverPackage || excludedByPolicy {
			continue
		}
		e := c.provenFor(l.Format, u, versions(u.Release().Source()), allowed)
		known := slices.ContainsFunc(c.versions[binary{u.Name, u.Arch}], func(at int) bool {
			return c.Entries[at].Version == e.Version && (e.Dependency || !c.Entries[at].Dependency)
		})
		if !known && allowed(e) {
			entries = append(entries, e)
		}
	}
	if set := packages.SetOf(l.Platform, entries); len(set.Packages) > 0 {
		return &set
	}
	return nil
}

// provenFor returns the newest proven version that improves on what the catalog has for a pending
// update. Without one, it returns the offered version as a dependency.
func (c *Chooser) provenFor(format packages.Format, u *packages.Update, versions []string, allowed func(packages.Entry) bool) packages.Entry {
	floor := u.Installed
	if at := c.Upgrade(format, u, allowed); at >= 0 {
		floor = c.Entries[at].Version
	}
	if e, found := newestProven(format, u, floor, versions, allowed); found && u.Installed != "" {
		return e
	}
	return packages.Entry{Package: u.Package, Release: u.Release(), Dependency: true}
}

// newestProven returns the newest of some versions of an update's source that is above a floor and
// not above the offered one. It reports whether there is one.
func newestProven(format packages.Format, u *packages.Update, floor string, versions []string, allowed func(packages.Entry) bool) (best packages.Entry, found bool) {
	for _, version := range versions {
		e := packages.Entry{Package: u.Package, Release: packages.ReleaseOf(u.Release().Source(), version)}
		if e.Release != u.Release() {
			if u.SourceVersion != "" { // the binary's version cannot be derived from its source's
				continue
			}
			e.Version = version
		}
		improves := floor == "" || format.Compare(floor, e.Version) < 0
		if improves && format.Compare(e.Version, u.Version) <= 0 && allowed(e) {
			best, floor, found = e, e.Version, true
		}
	}
	return best, found
}
