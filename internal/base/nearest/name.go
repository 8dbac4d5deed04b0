package nearest

import (
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

var qualifier = lazy.Regexp(`[:=].*$|\.(service|x86_64|aarch64|noarch|i686|ppc64le|s390x|amd64|arm64)$`)

// Bare returns the name of a package or a service in lower case, without an architecture, a version or ".service".
func Bare(name string) string {
	return qualifier().ReplaceAllString(strings.ToLower(Hyphens(strings.TrimSpace(name))), "")
}

// Name is DidYouMean for packages and services. It also finds openvpn for openvpn:amd64, app.service
// for app, and rabbitmq-server for rabbitmq. It returns "" for a name that is known.
func Name(word string, known []string) string {
	if slices.Contains(known, word) {
		return ""
	}
	bare, spelled := Bare(word), map[string]string{}
	var names []string
	for _, k := range slices.Sorted(slices.Values(known)) {
		if name := Bare(k); name != "" && spelled[name] == "" {
			spelled[name], names = k, append(names, name)
		}
	}
	// Of two versions of one package, the nearer one is meant.
	sameName := slices.DeleteFunc(slices.Clone(known), func(k string) bool { return Bare(k) != bare })
	if hint := DidYouMean(word, sameName); hint != "" {
		return hint
	}
	if spelled[bare] != "" {
		return Hint(spelled[bare])
	}
	if i := slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(name, bare+"-") }); i >= 0 {
		return Hint(spelled[names[i]])
	}
	return Hint(spelled[closest(bare, names)])
}

// Hyphens replaces the dashes that web pages and word processors put in place of a hyphen.
func Hyphens(text string) string {
	return strings.Map(func(r rune) rune {
		if r >= '\u2010' && r <= '\u2015' || r == '\u2212' {
			return '-'
		}
		return r
	}, text)
}
