package pkgdb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Relations are the dependencies between the installed packages, by name. Versions are ignored, and each
// installed alternative counts.
type Relations struct {
	// needs has what each package requires or recommends. linked has what it suggests, and what needs or enhances it.
	needs, linked map[string][]string
}

// Each line has a name, and what the package provides, needs, suggests and enhances.
const (
	debRelations = `${Package}\t${Provides}\t${Pre-Depends},${Depends},${Recommends}\t${Suggests}\t${Enhances}\n`
	rpmRelations = `%{NAME}\t[%{PROVIDENAME},]\t[%{REQUIRENAME},][%{RECOMMENDNAME},]\t[%{SUGGESTNAME},]\t[%{ENHANCENAME},][%{SUPPLEMENTNAME},]\n`
)

// Relations reads the dependencies of all packages.
func (d Database) Relations(ctx context.Context) (Relations, error) {
	text, err := "", errors.New("the host has no package database")
	switch d.Format {
	case packages.Deb:
		text, err = d.Ask(ctx, "dpkg-query", "--show", "--showformat", debRelations)
	case packages.RPM:
		text, err = d.Ask(ctx, "rpm", "--query", "--all", "--nosignature", "--nodigest", "--queryformat", rpmRelations)
	}
	if err != nil {
		return Relations{}, fmt.Errorf("list the dependencies of packages: %w", err)
	}
	type entry struct {
		name                      string
		needs, suggests, enhances []string
	}
	var entries []entry
	var files []string
	providers := map[string][]string{}
	for line := range strings.Lines(text) {
		f := strings.Split(line, "\t")
		if len(f) != 5 {
			return Relations{}, fmt.Errorf("list the dependencies of packages: cannot read the line %q", line)
		}
		e := entry{f[0], d.namesIn(f[2]), d.namesIn(f[3]), d.namesIn(f[4])}
		for _, provided := range append(d.namesIn(f[1]), e.name) {
			providers[provided] = append(providers[provided], e.name)
		}
		entries, files = append(entries, e), append(files, slices.DeleteFunc(slices.Clone(e.needs), func(name string) bool { return name[0] != '/' })...)
	}
	for file, owners := range d.OwnersOfPaths(ctx, files) { // an RPM can require a file
		providers[file] = append(providers[file], owners...)
	}
	r := Relations{needs: map[string][]string{}, linked: map[string][]string{}}
	for _, e := range entries {
		r.needs[e.name] = append(r.needs[e.name], valuesOf(providers, e.needs)...)
		r.linked[e.name] = append(r.linked[e.name], valuesOf(providers, e.suggests)...)
		for _, base := range valuesOf(providers, slices.Concat(e.needs, e.enhances)) {
			r.linked[base] = append(r.linked[base], e.name)
		}
	}
	return r, ctx.Err()
}

// debQualifier matches the version or the architecture after a name.
var debQualifier = lazy.Regexp(`\([^)]*\)|:\w+`)

// namesIn returns the names in a list of dependencies. The operators of a rich dependency match no package.
func (d Database) namesIn(list string) (names []string) {
	if d.Format == packages.Deb {
		list = debQualifier().ReplaceAllString(list, "")
	}
	for _, word := range strings.FieldsFunc(list, func(c rune) bool { return strings.ContainsRune(", |\n", c) }) {
		// A rich dependency such as "(a if b(x86-64))" has parentheses that are no part of a name.
		word = strings.TrimLeft(word, "(")
		for strings.HasSuffix(word, ")") && strings.Count(word, ")") > strings.Count(word, "(") {
			word = strings.TrimSuffix(word, ")")
		}
		if word != "" {
			names = append(names, word)
		}
	}
	return names
}

func valuesOf(table map[string][]string, keys []string) (values []string) {
	for _, key := range keys {
		values = append(values, table[key]...)
	}
	return values
}

// Plugins returns the packages that may extend some others: those that need or enhance them, and those that they suggest.
func (r Relations) Plugins(names []string) []string { return valuesOf(r.linked, names) }

// Closure returns some packages, and all that they require or recommend directly or indirectly, sorted.
func (r Relations) Closure(names []string) (all []string) {
	seen := map[string]bool{}
	for queue := slices.Clone(names); len(queue) > 0; queue = queue[1:] {
		if name := queue[0]; !seen[name] {
			seen[name], all, queue = true, append(all, name), append(queue, r.needs[name]...)
		}
	}
	slices.Sort(all)
	return all
}
