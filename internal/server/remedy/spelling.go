package remedy

import (
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// subjectNames returns the names that a subject could have had on some hosts. findPackages must have run.
func (f Fleet) subjectNames(s *subject, hosts []*host) []string {
	known := map[string]bool{string(api.NeedReboot): true, string(api.NeedRestart): true, policy.SecurityUpdates: true}
	for l := range s.pending {
		for i := range l.Updates {
			known[l.Updates[i].Name] = true
		}
	}
	for installed := range s.hasSource {
		for release := range installed.Releases() {
			known[release.Source()] = true
		}
	}
	for _, e := range f.Inventory.Catalog {
		known[e.Manifest.Name] = true
	}
	described := map[*wire.Services]bool{}
	for _, h := range hosts {
		if !described[h.Report.Services] {
			described[h.Report.Services] = true
			for _, service := range h.Report.RunningServices() {
				known[service.Unit] = true
			}
		}
	}
	return slices.Collect(maps.Keys(known))
}

// malformedHint offers a subject without its version, and with plain hyphens.
func malformedHint(name string) string {
	plain, _, _ := strings.Cut(nearest.Hyphens(name), "=")
	switch {
	case !subjectPattern().MatchString(plain):
		return listHint
	case !strings.HasPrefix(name, plain):
		return "the name has dashes in place of hyphens; " + nearest.Hint(plain)
	}
	return nearest.Hint(plain)
}
