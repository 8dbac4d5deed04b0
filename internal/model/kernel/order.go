package kernel

import (
	"slices"
	"strings"

	rpm "github.com/knqyf263/go-rpm-version"
	deb "pault.ag/go/debian/version"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

var (
	// rpmSuffix ends the release of an RPM kernel: the architecture, then a variant such as +debug or +64k.
	rpmSuffix = lazy.Regexp(`\.(x86_64|x86_64_v[0-9]|aarch64|ppc64le|s390x|riscv64)([+.].*)?$`)
	// debVersion is the part of a Debian release before its flavour: "6.1.0-55-", "6.12.117+deb12-",
	// "6.1.0-0.deb11.17-" (a backport) or "6.13-rc7-".
	debVersion = lazy.Regexp(`^[0-9]+\.[^-]*(-([0-9][^-]*|rc[0-9]+|trunk))*-`)
	// flavoured tells a Debian release from a package version.
	flavoured = lazy.Regexp(`-[a-z]`)
	// snapshot matches the parts of an RPM release that identify a prerelease build.
	snapshot = lazy.Regexp(`rc[0-9]+|git[0-9a-f]+`)
	letters  = lazy.Regexp(`[A-Za-z]+`)
)

// Flavour returns what distinguishes a release from other lines of kernels, or "" if nothing does.
// Only kernels of the same flavour are updates of each other.
func Flavour(release string) string {
	suffix := rpmSuffix().FindString(release)
	if suffix == "" {
		if head := debVersion().FindString(release); head != "" {
			return release[len(head):]
		}
		return ""
	}
	// Separate lines also show as words in the package's release: el9uek, rt7.342.el8, el9.elrepo.
	_, build, _ := strings.Cut(strings.TrimSuffix(release, suffix), "-")
	words := letters().FindAllString(snapshot().ReplaceAllString(build, ""), -1)
	words = slices.DeleteFunc(words, func(w string) bool { return w == "el" || w == "fc" })
	return strings.Join(append(words, suffix[1:]), ".")
}

// Later reports whether release a is newer than b, in the order of the package manager that names
// kernels that way. The flavour is not part of the version.
func Later(a, b string) bool {
	if rpmSuffix().MatchString(a) && rpmSuffix().MatchString(b) {
		return rpm.NewVersion(rpmSuffix().ReplaceAllString(a, "")).Compare(rpm.NewVersion(rpmSuffix().ReplaceAllString(b, ""))) > 0
	}
	return deb.Compare(debRelease(a), debRelease(b)) > 0
}

// Supersedes reports whether release a is a newer kernel of the same flavour as b. It is false if either is "".
func Supersedes(a, b string) bool {
	if a == "" || b == "" {
		return false
	}
	return Flavour(a) == Flavour(b) && Later(a, b)
}

// NewerThan reports whether the kernel is newer than name, which is a release or a package version.
func (id ID) NewerThan(name string) bool {
	if suffix := rpmSuffix().FindString(id.Release); suffix != "" {
		return Later(id.Release, rpmSuffix().ReplaceAllString(name, "")+suffix)
	}
	version := id.derivedPackageVersion()
	if _, rest, found := strings.Cut(id.Version, " Debian "); found {
		version, _, _ = strings.Cut(rest, " ")
	}
	if version == "" || flavoured().MatchString(name) {
		return Later(id.Release, name)
	}
	return Later(version+"-", name+"-") // the dash keeps a revision from being read as a flavour
}

// debRelease converts a kernel release to a package version. Packages spell the kernel's -rc as ~rc.
func debRelease(release string) deb.Version {
	if head := debVersion().FindString(release); head != "" {
		release = strings.TrimSuffix(head, "-")
	}
	upstream, revision, _ := strings.Cut(strings.Replace(release, "-rc", "~rc", 1), "-")
	return deb.Version{Version: upstream, Revision: revision}
}
