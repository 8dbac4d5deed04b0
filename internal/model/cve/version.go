package cve

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// Version is one of upstream's: 6.1.170 is the 170th of the series 6.1, and 6.1 the
// release that the series began with. The zero Version stands for none.
type Version struct{ Major, Minor, Patch int }

// old is where the second number of a version before 3.0 begins: 2.6.32.60 is the 60th of
// the series 2.6.32.
const old = 6000

// ParseVersion reads 6.1.170; "0" is the zero Version.
func ParseVersion(s string) (Version, error) {
	if s == "0" {
		return Version{}, nil
	}
	var n [4]int
	parts := strings.Split(s, ".")
	if len(parts) > len(n) {
		return Version{}, fmt.Errorf("version %q has too many parts", s)
	}
	for i, part := range parts {
		v, err := strconv.ParseUint(part, 10, 16)
		if err != nil {
			return Version{}, fmt.Errorf("invalid version %q: expected numbers such as 6.1.170", s)
		}
		n[i] = int(v)
	}
	if n[0] == 2 {
		return Version{2, old + n[2], n[3]}, nil
	}
	return Version{n[0], n[1], n[2]}, nil
}

func (v Version) String() string {
	switch {
	case v.Major == 2 && v.Patch > 0:
		return fmt.Sprintf("2.6.%d.%d", v.Minor-old, v.Patch)
	case v.Major == 2:
		return fmt.Sprintf("2.6.%d", v.Minor-old)
	case v.Patch > 0:
		return fmt.Sprintf("%d.%d.%d", v.Major, v.Minor, v.Patch)
	}
	return fmt.Sprintf("%d.%d", v.Major, v.Minor)
}

// Compare is negative where v came before o.
func (v Version) Compare(o Version) int {
	return cmp.Or(cmp.Compare(v.Major, o.Major), cmp.Compare(v.Minor, o.Minor), cmp.Compare(v.Patch, o.Patch))
}

// Series is the release that the version's series began with.
func (v Version) Series() Version { return Version{v.Major, v.Minor, 0} }

// holds says that v has all that the version o had: it is a later one of the same series,
// or its series began after o was released. What a stable version o has, a later series
// need not have.
func (v Version) holds(o Version) bool {
	if v.Series() == o.Series() {
		return v.Compare(o) >= 0
	}
	return o.Patch == 0 && v.Compare(o) > 0
}

// debianVersion finds the package version in what Debian's kernels print as uname -v.
var debianVersion = lazy.Regexp(`\bDebian (([0-9]+\.[0-9]+(?:\.[0-9]+)?)[-~+.0-9A-Za-z]*)`)

// plainRelease is that of a kernel which was built from upstream's source as it is.
var plainRelease = lazy.Regexp(`^[0-9]+\.[0-9]+\.[0-9]+$`)

// Upstream is the version of upstream's that a kernel was made from, and that of its
// package. It is false where the kernel does not say so: the numbers in the releases of
// Ubuntu and RHEL are not upstream's, and a release candidate lacks fixes of its release.
func Upstream(id kernel.ID) (v Version, pkg string, ok bool) {
	if m := debianVersion().FindStringSubmatch(id.Version); m != nil {
		v, err := ParseVersion(m[2])
		return v, m[1], err == nil && !strings.Contains(m[1], "~rc")
	}
	if plainRelease().MatchString(id.Release) {
		v, err := ParseVersion(id.Release)
		return v, "", err == nil
	}
	return Version{}, "", false
}
