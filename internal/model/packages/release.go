package packages

import (
	"cmp"
	"strings"
)

// Release is one version of one source package, written SOURCE=VERSION. It is the unit that is
// tested on a canary, blocked and reverted. The manual calls it an update.
type Release string

// ReleaseOf returns the Release of a source package and its version.
func ReleaseOf(source, version string) Release { return Release(source + "=" + version) }

// Source returns the name of the source package.
func (r Release) Source() string {
	source, _, _ := strings.Cut(string(r), "=")
	return source
}

// Version returns the version of the source package.
func (r Release) Version() string {
	_, version, _ := strings.Cut(string(r), "=")
	return version
}

// Release returns the version of the source package that the update was built from.
func (u *Update) Release() Release {
	return ReleaseOf(cmp.Or(u.Source, u.Name), cmp.Or(u.SourceVersion, u.Version))
}
