// Package pattern finds the mistakes in patterns for packages and services. Policies and agent.yaml
// both use it, so that the same entry gets the same warning. A pattern has the wildcards * and ?.
package pattern

import (
	"fmt"
	"path"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/restart"
)

var (
	archSuffix  = lazy.Regexp(`\.(x86_64|aarch64|noarch|i686|ppc64le|s390x|amd64|arm64)$`)
	regexRepeat = lazy.Regexp(`\.\+|(^|[^0-9])\.\*`) // python3.* is a useful glob
	capitalized = lazy.Regexp(`^[A-Z][^A-Z]*$`)      // rpm has names such as NetworkManager
)

// Match reports whether a pattern matches the whole name of a package.
func Match(pattern, name string) bool {
	matches, _ := path.Match(pattern, name) // restart.CheckPackage admits no malformed pattern
	return matches
}

// meant returns the pattern that an entry probably stands for, and why it is not that pattern.
// why is "" for an entry that looks right.
func meant(entry string) (glob, why string) {
	switch {
	case regexRepeat().MatchString(entry):
		return strings.NewReplacer(".*", "*", ".+", "?*").Replace(entry), "entries are not regular expressions"
	case strings.HasSuffix(entry, "-"):
		return entry + "*", "an entry must match the whole name"
	case archSuffix().MatchString(entry):
		return archSuffix().ReplaceAllString(entry, ""), "names have no architecture"
	case capitalized().MatchString(entry):
		return strings.ToLower(entry), "names are case-sensitive"
	}
	return entry, ""
}

// Warning describes a valid entry of a list of packages that is in another program's syntax, or returns "".
// key names the list.
func Warning(key, entry string) string {
	glob, why := meant(entry)
	if why == "" {
		return ""
	}
	return fmt.Sprintf("%s entry %q probably matches nothing: %s; write %q", key, entry, why, glob)
}

// Hint returns the end of the error for a refused entry that is a simple regular expression, or "".
// As in unattended-upgrades, one without a final $ matches a prefix.
func Hint(entry string) string {
	glob, whole := strings.CutSuffix(strings.TrimPrefix(entry, "^"), "$")
	glob = strings.NewReplacer(`\.`, ".", `\+`, "+", `\-`, "-", ".*", "*", ".+", "?*").Replace(glob)
	if restart.CheckPackage(glob) != nil {
		return ""
	}
	if !whole && !strings.HasSuffix(glob, "*") {
		glob += "*"
	}
	return fmt.Sprintf("; entries are not regular expressions, so write %q", glob)
}
