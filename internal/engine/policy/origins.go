package policy

import (
	"path"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/packages"
)

var originPattern = lazy.Regexp(`^[^\[\]\\\x00-\x1f]{1,200}$`)

func (p *Policy) readOrigins(items []text) error {
	if len(items) > maxItems {
		return items[maxItems].errorf("packages.origins has too many entries (limit: %d)", maxItems)
	}
	for _, t := range items {
		switch {
		case p.Target.Name != SecurityUpdates:
			return t.errorf(`origins applies only to "target: {packages: security}"; "all" includes every origin`)
		case strings.HasPrefix(t.s, "origin=") || strings.HasPrefix(t.s, "site="):
			_, name, _ := strings.Cut(strings.Split(t.s, ",")[0], "=")
			return t.errorf(`origins %q: a policy takes the name without its key; write %q`, t.s, name)
		case !originPattern().MatchString(t.s) || strings.Contains(t.s, "://") || strings.Contains(t.s, "="):
			return t.errorf(`origins %q: expected a name from the ORIGIN column of "afloat updates", or an archive's host name, such as download.docker.com`, t.s)
		}
		p.Packages.Origins = append(p.Packages.Origins, t.s)
	}
	return nil
}

// Takes reports whether an entry of Origins matches the name or the site of a third party's archive.
func (o *PackageOptions) Takes(origin packages.Origin) bool {
	plain := func(s string) string { return strings.ReplaceAll(strings.ToLower(s), "/", "|") } // * would stop at a slash
	return origin != packages.Origin{} && slices.ContainsFunc(o.Origins, func(pattern string) bool {
		byName, _ := path.Match(plain(pattern), plain(origin.Name)) // originPattern admits no malformed pattern
		bySite, _ := path.Match(plain(pattern), plain(origin.Site))
		return byName || bySite
	})
}

// ExcludedSources returns the source packages that the policy excludes on a host: those with a
// pending update of an installed package that Exclude matches. Runs, needs and plans all use it.
func (o *PackageOptions) ExcludedSources(l *packages.List) (sources map[string]bool) {
	for i := 0; len(o.Exclude) > 0 && i < len(l.Updates); i++ {
		if u := &l.Updates[i]; u.Installed != "" && o.Excludes(u.Name) {
			if sources == nil {
				sources = map[string]bool{}
			}
			sources[u.Release().Source()] = true
		}
	}
	return sources
}
