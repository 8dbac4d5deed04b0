package boot

import "github.com/afloat-project/afloat/internal/model/packages"

// ReleaseIn returns the release of the kernel image that a package contains, or "" if it has none.
func ReleaseIn(p packages.Package) string { return packages.KernelIn(p) }

// LatestOf returns the newest kernel in pkgs that has the flavour of a release and is newer, or else that release.
func LatestOf(release string, pkgs []packages.Package) string {
	return packages.LatestKernel(release, pkgs)
}
