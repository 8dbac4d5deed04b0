// Package kit fetches, prepares and caches what building for one exact kernel
// needs: its source tree, configuration, exports, modules and the kernel
// itself. A kit is a folder; it is made once and then only read.
//
// It runs apt-get, dpkg, tar, patch and the kernel's own preparation (make olddefconfig,
// make modules_prepare), never as root by itself and never outside the cache
// folder. Compiling kernel objects is package kbuild's work.
package kit

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Ref names a kernel in an archive: debian:6.1.0-55-amd64, or with the package
// version debian:6.1.0-55-amd64=6.1.192-1 where the archive has several. Ubuntu's
// and RHEL's are named likewise. A kernel that is from no archive is
// local:RELEASE, or local:RELEASE=TAG.
type Ref struct {
	Distro  string
	Release string // what uname -r prints
	Version string // of the image package; "" for the archive's newest. Of a local kernel its tag, if any
}

// What a Distro can be.
const (
	Debian = "debian"
	Ubuntu = "ubuntu"
	RHEL   = "rhel"  // and what is built from its source packages under their names
	Local  = "local" // added from folders, see Cache.Add
)

var (
	// releases are what a release of each Distro looks like, and in words.
	releases = map[string]struct {
		pattern *regexp.Regexp
		words   string
	}{
		Debian: {regexp.MustCompile(`^([0-9]+\.[0-9]+)(\.[0-9]+)*([-+.][A-Za-z0-9+.]+)*-amd64$`), "a Debian amd64 release, such as 6.1.0-47-amd64"},
		Ubuntu: {regexp.MustCompile(`^[0-9]+\.[0-9]+\.[0-9]+-[0-9]+-[a-z][a-z0-9.-]*$`), "an Ubuntu release, such as 5.15.0-91-generic"},
		RHEL:   {regexp.MustCompile(`^[0-9]+\.[0-9]+\.[0-9]+-[A-Za-z0-9._+~]+\.x86_64$`), "a RHEL x86_64 release, such as 5.14.0-362.8.1.el9_3.x86_64"},
		Local:  {localPattern(), "a release as printed by uname -r"},
	}
	localPattern   = lazy.Regexp(`^([0-9]+\.[0-9]+)([-._+~][A-Za-z0-9._+~-]*)?$`)
	versionPattern = lazy.Regexp(`^[0-9][A-Za-z0-9._+~-]*$`)
)

// ParseRef reads a Ref: of a distribution's kernel for x86-64, or of one that was added from folders.
func ParseRef(s string) (Ref, error) {
	distro, rest, ok := strings.Cut(s, ":")
	of, known := releases[distro]
	if !ok || !known {
		return Ref{}, fmt.Errorf("invalid kernel %q: expected debian:RELEASE, ubuntu:RELEASE, rhel:RELEASE or local:RELEASE, "+
			"such as debian:6.1.0-47-amd64", s)
	}
	release, version, pinned := strings.Cut(rest, "=")
	if !of.pattern.MatchString(release) {
		return Ref{}, fmt.Errorf("invalid kernel %q: %q is not %s", s, release, of.words)
	}
	if pinned && !versionPattern().MatchString(version) {
		return Ref{}, fmt.Errorf("invalid kernel %q: %q is not a package version", s, version)
	}
	return Ref{Distro: distro, Release: release, Version: version}, nil
}

// String is the form that ParseRef reads.
func (r Ref) String() string {
	if r.Version == "" {
		return r.Distro + ":" + r.Release
	}
	return r.Distro + ":" + r.Release + "=" + r.Version
}

// Series is the upstream series that the source package is named by: 6.1.
func (r Ref) Series() string {
	if m := localPattern().FindStringSubmatch(r.Release); m != nil {
		return m[1]
	}
	return ""
}

// Flavour is the part after the ABI number: amd64, cloud-amd64 or rt-amd64, and
// of Ubuntu's kernels generic or aws. RHEL's have but their architecture.
func (r Ref) Flavour() string {
	switch r.Distro {
	case Ubuntu:
		return strings.SplitN(r.Release, "-", 3)[2]
	case RHEL:
		return rpmArch
	}
	for _, special := range []string{"-cloud-amd64", "-" + realTime} {
		if strings.HasSuffix(r.Release, special) {
			return special[1:]
		}
	}
	return "amd64"
}
