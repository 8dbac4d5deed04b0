package packages

import (
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

var (
	debImage = lazy.Regexp(`^(?:linux-image|[a-z]+-kernel)-(?:unsigned-)?([0-9]+\.[0-9].*?)(?:-unsigned|-signed)?$`)
	rpmImage = lazy.Regexp(`^kernel((?:-(?:debug|16k|64k|rt|uek|lt|ml))*)-core$`)
	// Amazon Linux has the image in the package that is only a metapackage elsewhere.
	amazonImage = lazy.Regexp(`^kernel([0-9]+\.[0-9]+)?$`)
	imageFile   = lazy.Regexp(`(?m)(?:^|\s)\.?/?(?:boot/vmlinu[xz]-([0-9][^/\s]*)|(?:usr/)?lib/modules/([0-9][^/\s]*)/vmlinu[xz])$`)
)

// KernelAmong returns the release of the kernel image in a list of a package's files, or "". Each line ends with a path.
func KernelAmong(files string) string {
	if m := imageFile().FindStringSubmatch(files); m != nil {
		return m[1] + m[2]
	}
	return ""
}

// KernelIn returns the release of the kernel image that a package contains according to its name and version, or "".
// That is all that a server knows. A host also uses KernelAmong.
func KernelIn(p Package) string {
	if m := debImage().FindStringSubmatch(p.Name); m != nil && !strings.Contains(p.Name, "-dbg") {
		// Proxmox's metapackage has only the series in its name, and other software ends its names with -kernel too.
		if strings.HasPrefix(p.Name, "linux-image-") || strings.Count(m[1], ".") == 2 && kernel.Flavour(m[1]) != "" {
			return m[1]
		}
	}
	release := p.Version[strings.IndexByte(p.Version, ':')+1:] + "." + p.Arch
	if amazonImage().MatchString(p.Name) && strings.Contains(p.Version, ".amzn") {
		return release
	}
	m := rpmImage().FindStringSubmatch(p.Name)
	if m == nil {
		return ""
	}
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
		release = LaterKernel(release, KernelIn(p))
	}
	return release
}

// LaterKernel returns other if that is a newer kernel of the same flavour, or else release. other may be "".
func LaterKernel(release, other string) string {
	if kernel.Supersedes(other, release) {
		return other
	}
	return release
}
