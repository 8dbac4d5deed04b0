package packages

import (
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/kernel"
)

var (
	debImage = regexp.MustCompile(`^linux-image-(?:unsigned-)?([0-9]+\.[0-9].*?)(?:-unsigned)?$`)
	rpmImage = regexp.MustCompile(`^kernel((?:-(?:debug|16k|64k|rt|uek|lt|ml))*)-core$`)
)

// KernelIn returns the release of the kernel image that a package contains, or "" if it has none.
func KernelIn(p Package) string {
	if m := debImage.FindStringSubmatch(p.Name); m != nil && !strings.Contains(p.Name, "-dbg") {
		return m[1]
	}
	m := rpmImage.FindStringSubmatch(p.Name)
	if m == nil {
		return ""
	}
	release := p.Version[strings.IndexByte(p.Version, ':')+1:] + "." + p.Arch
	// Lines that are built from their own source have their name in the version instead of a suffix.
	variant := slices.DeleteFunc(strings.Split(m[1], "-"), func(word string) bool { return word == "lt" || word == "ml" || strings.Contains(release, word) })
	if len(variant) > 0 {
		release += "+" + strings.Join(variant, "-")
	}
	return release
}

// LatestKernel returns the newest kernel in pkgs that has the flavour of a release and is newer, or else that release.
func LatestKernel(release string, pkgs []Package) string {
	for _, p := range pkgs {
		if r := KernelIn(p); r != "" && kernel.Flavour(r) == kernel.Flavour(release) && kernel.Later(r, release) {
			release = r
		}
	}
	return release
}
