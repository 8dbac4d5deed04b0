package view

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// PackageHost is a host with its shared lists. Each is nil if it is unknown.
type PackageHost struct {
	api.SearchedHost
	Installed *packages.Installed
	Pending   *packages.List
}

// SearchPackage finds the installed versions of a package. It reads each distinct list once.
func SearchPackage(name string, hosts []PackageHost) api.PackageSearch {
	out := api.PackageSearch{Name: name, Versions: []api.InstalledVersion{}, Unknown: []api.SearchedHost{}}
	groups := map[*packages.Installed][]api.SearchedHost{}
	for _, h := range hosts {
		if h.Installed == nil || h.Installed.Gap == packages.Unreadable {
			out.Unknown = append(out.Unknown, h.SearchedHost)
		} else {
			groups[h.Installed] = append(groups[h.Installed], h.SearchedHost)
		}
	}
	type key struct {
		release packages.Release
		on      packages.Platform
		format  packages.Format
	}
	found, sources := map[key][]api.SearchedHost{}, sourcesOf(name, hosts)
	for in, members := range groups {
		releases := releasesOf(in, sources)
		for _, r := range releases {
			k := key{r, in.Platform.Major(), in.Format}
			found[k] = append(found[k], members...)
		}
		if len(releases) > 0 {
			out.Installed += len(members)
		} else {
			out.Absent += len(members)
		}
	}
	for _, k := range slices.SortedFunc(maps.Keys(found), func(a, b key) int {
		return cmp.Or(cmp.Compare(a.release.Source(), b.release.Source()), cmp.Compare(a.on.String(), b.on.String()), cmp.Compare(a.format, b.format),
			a.format.Compare(b.release.Version(), a.release.Version()), cmp.Compare(a.release, b.release))
	}) {
		slices.SortFunc(found[k], byHostName)
		out.Versions = append(out.Versions, api.InstalledVersion{Package: k.release.Source(), Version: k.release.Version(), Platform: api.Platform(k.on), Hosts: found[k]})
	}
	slices.SortFunc(out.Unknown, byHostName)
	if out.Installed == 0 {
		out.Nearest = nearestSource(name, slices.Collect(maps.Keys(groups)))
	}
	return out
}

func byHostName(a, b api.SearchedHost) int {
	return cmp.Or(CompareNatural(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
}

// sourcesOf returns a name with the sources that pending updates give for it. Hosts report only source packages as installed.
func sourcesOf(name string, hosts []PackageHost) []string {
	sources, seen := map[string]bool{name: true}, map[*packages.List]bool{nil: true}
	for _, h := range hosts {
		if seen[h.Pending] {
			continue
		}
		seen[h.Pending] = true
		for i := range h.Pending.Updates {
			if u := &h.Pending.Updates[i]; u.Name == name {
				sources[u.Release().Source()] = true
			}
		}
	}
	return slices.Collect(maps.Keys(sources))
}

func releasesOf(in *packages.Installed, sources []string) (all []packages.Release) {
	for _, source := range sources {
		for _, g := range in.Groups {
			at, _ := slices.BinarySearch(g.Releases, packages.ReleaseOf(source, ""))
			for ; at < len(g.Releases) && g.Releases[at].Source() == source; at++ {
				all = append(all, g.Releases[at])
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// nearestSource returns the installed source package that a name was probably meant to be, or "".
func nearestSource(name string, lists []*packages.Installed) string {
	known := map[string]bool{}
	for _, in := range lists {
		for r := range in.Releases() {
			known[r.Source()] = true
		}
	}
	names := slices.Sorted(maps.Keys(known))
	if i := slices.IndexFunc(names, func(n string) bool { return strings.EqualFold(n, name) }); i >= 0 {
		return names[i]
	}
	if hint := nearest.DidYouMean(name, names); hint != "" {
		return names[slices.IndexFunc(names, func(n string) bool { return nearest.DidYouMean(name, []string{n}) == hint })]
	}
	// A binary package often extends the name of its source, as openssh-server does, or shortens it, as xz does.
	extends := func(n string) bool { return strings.HasPrefix(name, n+"-") || strings.HasPrefix(n, name+"-") }
	if i := slices.IndexFunc(names, extends); i >= 0 {
		return names[i]
	}
	return ""
}

// HostNames returns the names of some hosts, with a mark on those that are offline.
func HostNames(hosts []api.SearchedHost) []string {
	names := make([]string, len(hosts))
	for i, h := range hosts {
		if names[i] = h.Name; h.Offline {
			names[i] += " (offline)"
		}
	}
	return names
}
