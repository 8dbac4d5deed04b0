package view

import (
	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// PackageSets converts frozen sets, and adds their digests.
func PackageSets(sets []packages.Set) []api.PackageSet {
	return each(sets, func(s packages.Set) api.PackageSet {
		return api.PackageSet{Digest: s.Digest(), Platform: api.Platform(s.Platform), Packages: PackageVersions(s.Packages), Dependencies: PackageVersions(s.Dependencies)}
	})
}

// PackageVersions converts a list of packages.
func PackageVersions(list []packages.Package) []api.PackageVersion {
	return each(list, func(p packages.Package) api.PackageVersion { return api.PackageVersion(p) })
}
