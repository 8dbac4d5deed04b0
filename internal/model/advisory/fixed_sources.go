package advisory

import (
	"slices"
)

// SourcesOf returns the source packages that have a fix for an advisory or a CVE, sorted.
func (d *Data) SourcesOf(id string) (sources []string) {
	for _, f := range d.All() {
		matches := func(x fix) bool {
			return slices.ContainsFunc(x.advisories, func(i int32) bool { return f.Advisories[i].Matches(id) })
		}
		for source, fixes := range f.fixes {
			if slices.ContainsFunc(fixes, matches) {
				sources = append(sources, source)
			}
		}
	}
	slices.Sort(sources)
	return slices.Compact(sources)
}

// CVEsOf returns the CVEs that an advisory names, sorted.
func (d *Data) CVEsOf(id string) (cves []string) {
	for _, f := range d.All() {
		for i := range f.Advisories {
			if f.Advisories[i].Matches(id) {
				cves = append(cves, f.Advisories[i].CVEs...)
			}
		}
	}
	slices.Sort(cves)
	return slices.Compact(cves)
}
