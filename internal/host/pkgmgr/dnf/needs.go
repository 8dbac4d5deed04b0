package dnf

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// capability is a name with a range of versions, such as "libssl >= 3". Without a relation it has all versions.
type capability struct{ name, relation, version string }

// includes reports whether a version is in the range. As in rpm, a version without a release matches all releases.
func (c capability) includes(version string) bool {
	limit := c.version
	if !strings.Contains(version, "-") || !strings.Contains(limit, "-") {
		version, _, _ = strings.Cut(version, "-")
		limit, _, _ = strings.Cut(limit, "-")
	}
	return c.relation == "" || strings.Contains(c.relation, []string{"<", "=", ">"}[cmp.Compare(packages.RPM.Compare(version, limit), 0)+1])
}

// header is the dependencies of one version of a package.
type header struct {
	requires, conflicts []capability // conflicts includes what it obsoletes
	provides            map[string][]capability
	files               map[string]bool
}

const headerFormat = "\nN " + queryFormat + "\n[R %{REQUIRENEVRS}\n][C %{CONFLICTNEVRS}\n][C %{OBSOLETENEVRS}\n][P %{PROVIDENEVRS}\n][F %{FILENAMES}\n]"

// readHeaders adds the headers of installed packages to all, or with "--package" those of files.
func (m manager) readHeaders(ctx context.Context, all map[packages.Package]header, args []string, options ...string) error {
	if len(args) == 0 {
		return nil
	}
	out, err := m.Ask(ctx, "rpm", slices.Concat([]string{"--query", "--nosignature", "--queryformat", headerFormat}, options, args)...)
	if half := len(args) / 2; err != nil && half > 0 && ctx.Err() == nil { // long file lists can exceed a Runner's limit
		return cmp.Or(m.readHeaders(ctx, all, args[:half], options...), m.readHeaders(ctx, all, args[half:], options...))
	} else if err != nil {
		return fmt.Errorf("read the dependencies of %s: %w", args[0], err)
	}
	for text := range strings.SplitSeq(out, "\nN ") {
		first, rest, _ := strings.Cut(text, "\n")
		if f := strings.Fields(first); len(f) == 3 {
			all[pkg(f[0], f[1], f[2])] = parseHeader(rest)
		}
	}
	return nil
}

func parseHeader(out string) header {
	h := header{provides: map[string][]capability{}, files: map[string]bool{}}
	for line := range strings.Lines(out) {
		switch kind, text, _ := strings.Cut(strings.Clone(strings.TrimSuffix(line, "\n")), " "); kind {
		case "R":
			h.requires = append(h.requires, capabilities(text)...)
		case "C":
			h.conflicts = append(h.conflicts, capabilities(text)...)
		case "P":
			for _, c := range capabilities(text) {
				h.provides[c.name] = append(h.provides[c.name], c)
			}
		case "F":
			h.files[text] = true
		}
	}
	return h
}

var booleanOperators = []string{"and", "or", "if", "else", "unless", "with", "without"}

// capabilities returns all that a dependency mentions. A boolean one, such as "(a >= 2 if b)", has several.
func capabilities(dependency string) (all []capability) {
	for word := range strings.FieldsSeq(dependency) {
		word = strings.TrimLeft(word, "(")
		for strings.HasSuffix(word, ")") && strings.Count(word, ")") > strings.Count(word, "(") { // names have balanced ones
			word = word[:len(word)-1]
		}
		switch last := len(all) - 1; {
		case last >= 0 && all[last].relation != "" && all[last].version == "":
			all[last].version = word
		case last >= 0 && strings.Trim(word, "<=>") == "":
			all[last].relation = word
		case !strings.HasPrefix(dependency, "(") || !slices.Contains(booleanOperators, word):
			all = append(all, capability{name: word})
		}
	}
	return all
}

// satisfies reports whether the package provides a capability.
func (h header) satisfies(c capability) bool {
	return h.files[c.name] || slices.ContainsFunc(h.provides[c.name], func(p capability) bool { return p.relation != "=" || c.includes(p.version) })
}

// step is the headers of a package before and after a change. old is empty if the change replaces nothing.
type step struct{ old, new header }

func (s step) gains(c capability) bool { return s.new.satisfies(c) && !s.old.satisfies(c) }
func (s step) loses(c capability) bool { return s.old.satisfies(c) && !s.new.satisfies(c) }

// needs returns, for each change, the others without which it cannot be installed. It compares the
// headers of the old and new versions, because asking the solver would take a run of dnf per source.
// It may name too many, which only makes the units larger.
func (p *preparation) needs(ctx context.Context, changes []pkgmgr.Change) (map[packages.Package][]packages.Package, error) {
	if !slices.ContainsFunc(changes, func(c pkgmgr.Change) bool { return c.Source != changes[0].Source }) {
		return nil, nil
	}
	steps := map[packages.Package]step{}
	for batch := range slices.Chunk(changes, 32) { // a batch limits the file lists in memory
		var files, olds []string
		for _, c := range batch {
			if files = append(files, p.Cache.Path(c.File)); c.Old != "" {
				olds = append(olds, nevra(p.replaces[c.Package]))
			}
		}
		headers := map[packages.Package]header{}
		if err := cmp.Or(p.readHeaders(ctx, headers, files, "--package"), p.readHeaders(ctx, headers, olds)); err != nil {
			return nil, err
		}
		for _, c := range batch {
			s := step{headers[p.replaces[c.Package]], headers[c.Package]}
			s.dropKeptFiles()
			steps[c.Package] = s
		}
	}
	return needsOf(steps), nil
}

// dropKeptFiles frees the memory of the files that both versions have, which tie no changes together.
func (s *step) dropKeptFiles() {
	without := func(files, others map[string]bool) map[string]bool {
		rest := map[string]bool{}
		for path := range files {
			if !others[path] {
				rest[path] = true
			}
		}
		return rest
	}
	s.old.files, s.new.files = without(s.old.files, s.new.files), without(s.new.files, s.old.files)
}

func needsOf(steps map[packages.Package]step) map[packages.Package][]packages.Package {
	pkgs := slices.SortedFunc(maps.Keys(steps), packages.Package.Compare)
	providers := map[string][]packages.Package{}
	for _, p := range pkgs {
		for _, h := range []header{steps[p].old, steps[p].new} {
			for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(h.provides)), maps.Keys(h.files)) {
				providers[name] = append(providers[name], p)
			}
		}
	}
	// others returns the changes beside p that gain or lose any of the capabilities.
	others := func(p packages.Package, how func(step, capability) bool, all ...capability) (found []packages.Package) {
		for _, c := range all {
			for _, q := range providers[c.name] {
				if q != p && how(steps[q], c) {
					found = append(found, q)
				}
			}
		}
		return found
	}
	needs := map[packages.Package][]packages.Package{}
	for _, p := range pkgs {
		s := steps[p]
		needs[p] = slices.Concat(needs[p], others(p, step.gains, s.new.requires...), others(p, step.loses, s.new.conflicts...))
		// These would break the old version.
		for _, q := range slices.Concat(others(p, step.loses, s.old.requires...), others(p, step.gains, s.old.conflicts...)) {
			needs[q] = append(needs[q], p)
		}
		// A package outside the transaction may require what moves to another one.
		for _, name := range slices.Sorted(maps.Keys(s.old.provides)) {
			if c := (capability{name: name}); s.loses(c) {
				needs[p] = append(needs[p], others(p, step.gains, c)...)
			}
		}
		// A file that moves would otherwise be missing, or have two owners.
		for _, path := range slices.Sorted(maps.Keys(s.old.files)) {
			for _, q := range others(p, step.gains, capability{name: path}) {
				needs[p], needs[q] = append(needs[p], q), append(needs[q], p)
			}
		}
	}
	return needs
}
