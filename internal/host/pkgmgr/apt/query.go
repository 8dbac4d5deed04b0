package apt

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// idOf returns the name by which apt knows a package. It has the architecture only if that is foreign.
func idOf(p packages.Package) string {
	if p.Arch == "all" || p.Arch == runtime.GOARCH {
		return p.Name
	}
	return p.Name + ":" + p.Arch
}

// exact returns apt's argument for one version of a package.
func exact(p packages.Package) string { return idOf(p) + "=" + p.Version }

func each(pkgs []packages.Package, arg func(packages.Package) string) (args []string) {
	for _, p := range pkgs {
		args = append(args, arg(p))
	}
	return args
}

func older(a, b string) bool { return packages.Deb.Compare(a, b) < 0 }

// status is a package in dpkg's database.
type status struct {
	control
	held, reinstall bool
	state           string
}

// finished reports whether dpkg has nothing left to do for the package.
func (s status) finished() bool { return s.state == "installed" && !s.reinstall }

// configured reports whether the package satisfies dependencies.
func (s status) configured() bool {
	return !s.reinstall && (s.state == "installed" || strings.HasPrefix(s.state, "triggers-"))
}

// database is dpkg's database, by id.
type database map[string]status

func (m manager) installed(ctx context.Context) (database, error) {
	out, err := m.Ask(ctx, "dpkg-query", "--show", "--showformat", "${Status}\t${"+strings.Join(controlFields, "}\t${")+"}\n",
		"*") // without a pattern it omits the holds on packages that are not installed
	if err != nil {
		return nil, fmt.Errorf("list the installed packages: %w", err)
	}
	host := database{}
	for line := range strings.Lines(out) {
		values := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		flags := strings.Fields(values[0])
		if len(values) != 1+len(controlFields) || len(flags) != 3 {
			return nil, fmt.Errorf("unexpected output of dpkg-query: %.200q", line)
		}
		f := map[string]string{}
		for i, name := range controlFields {
			f[name] = values[1+i]
		}
		s := status{control: controlOf(f), held: flags[0] == "hold", reinstall: flags[1] != "ok" || flags[2] == "half-installed", state: flags[2]}
		if s.held || s.state != "not-installed" {
			host[idOf(s.Package)] = s
		}
	}
	return host, nil
}

// number returns 0 for a size that is missing or invalid.
func number(text string) int64 {
	n, _ := strconv.ParseUint(text, 10, 40)
	return int64(n)
}

// has reports whether a package has files on the host, other than its configuration.
func (d database) has(id string) bool {
	state := d[id].state
	return state != "" && state != "not-installed" && state != "config-files"
}

func (d database) where(f func(string, status) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d)), func(id string) bool { return !f(id, d[id]) })
}

func (d database) present() []string {
	return d.where(func(id string, _ status) bool { return d.has(id) })
}

func (d database) held() []string { return d.where(func(_ string, s status) bool { return s.held }) }

// unfinished returns the packages that dpkg has begun to change.
func (d database) unfinished() []string {
	return d.where(func(id string, s status) bool { return d.has(id) && !s.finished() })
}

type step struct {
	packages.Package
	security bool
}

// simulation is what an apt-get command would do.
type simulation struct {
	install map[string]step // by id
	remove  []string        // ids
	kept    []string        // the ids that an upgrade keeps back
	unmet   []string        // the ids on both sides of the relations that apt could not satisfy
}

// sorted returns the packages of some steps, ordered by id.
func sorted(steps map[string]step) (pkgs []packages.Package) {
	for _, id := range slices.Sorted(maps.Keys(steps)) {
		pkgs = append(pkgs, steps[id].Package)
	}
	return pkgs
}

var keptBack = lazy.Regexp(`(?m)^The following packages have been kept back:\n((?:  .*\n)+)`)

var instLine = lazy.Regexp(`^Inst ([^\s:]+)\S* (?:\[\S+\] )?\((\S+) (.*?) ?\[([a-z0-9-]+)\]\)`)

func (m manager) simulate(ctx context.Context, args ...string) (simulation, error) {
	s := simulation{install: map[string]step{}}
	out, err := m.apt(ctx, "apt-get", slices.Concat(args, []string{"--simulate", "-o", "APT::Get::Show-Versions=false"}, m.viewOptions(m.Cache.Path(viewFile)))...)
	if err != nil {
		return s, err
	}
	if match := keptBack().FindStringSubmatch(out); match != nil {
		s.kept = strings.Fields(match[1])
	}
	for line := range strings.Lines(out) {
		switch f := strings.Fields(line); {
		case strings.HasPrefix(line, "Inst "):
			match := instLine().FindStringSubmatch(line)
			if match == nil {
				return s, fmt.Errorf("unexpected output of apt-get: %.200q", line)
			}
			p := packages.Package{Name: match[1], Version: match[2], Arch: match[4]}
			s.install[idOf(p)] = step{p, strings.Contains(strings.ToLower(match[3]), "-security")}
		case len(f) > 1 && (f[0] == "Remv" || f[0] == "Purg"):
			s.remove = append(s.remove, f[1])
		}
	}
	// apt removes some packages only to install them again, to resolve a conflict.
	s.remove = slices.DeleteFunc(s.remove, func(id string) bool { return s.install[id].Name != "" })
	return s, nil
}

// policy is the versions of a package that apt knows.
type policy struct {
	candidate string
	versions  map[string]offer
}

type offer struct {
	priority           int
	archived, security bool
	// lists are the descriptions of the package lists that have it.
	lists []string
}

// allows reports whether the administrator's pins rank a version as high as the one that apt prefers.
func (p policy) allows(version string) bool {
	priority := p.versions[version].priority
	return priority > 0 && priority >= p.versions[p.candidate].priority
}

var versionLine = lazy.Regexp(`^ (?:\*\*\*|   ) (\S+) (-?\d+)\b`)

// policies returns the policies of packages, by id.
func (m manager) policies(ctx context.Context, ids []string) (map[string]policy, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	out, err := m.apt(ctx, "apt-cache", append([]string{"policy", "-o", includePhased}, ids...)...)
	if err != nil {
		return nil, err
	}
	all := map[string]policy{}
	var id, version string
	for line := range strings.Lines(out) {
		f := strings.Fields(line)
		match := versionLine().FindStringSubmatch(line)
		switch {
		case len(f) == 1 && line[0] != ' ':
			id = strings.TrimSuffix(f[0], ":")
		case len(f) == 2 && f[0] == "Candidate:":
			all[id] = policy{f[1], map[string]offer{}}
		case all[id].versions == nil:
		case match != nil:
			version = match[1]
			o := all[id].versions[version]
			o.priority, _ = strconv.Atoi(match[2]) // the pattern allows only a number
			all[id].versions[version] = o
		case len(f) > 2 && f[len(f)-1] == "Packages": // priority, address, and a suite unless the archive is flat
			o := all[id].versions[version]
			o.archived, o.security = true, o.security || strings.Contains(f[2], "-security")
			o.lists = append(o.lists, strings.Join(f[1:], " "))
			all[id].versions[version] = o
		}
	}
	return all, nil
}

// record is a version's entry in the package lists.
type record struct {
	control
	sha256   string
	download int64 // bytes
	phased   bool  // whether only some machines are offered it yet
}

// records returns the records of packages, by their exact argument.
func (m manager) records(ctx context.Context, pkgs []packages.Package) (map[string]record, error) {
	all := map[string]record{}
	for chunk := range slices.Chunk(pkgs, 500) { // a Runner limits the output
		out, err := m.apt(ctx, "apt-cache", append([]string{"show"}, each(chunk, exact)...)...)
		if err != nil {
			return nil, err
		}
		for stanza := range strings.SplitSeq(out, "\n\n") {
			f := fieldsOf(stanza)
			if c := controlOf(f); c.Name != "" && all[exact(c.Package)].download == 0 {
				phase := f["Phased-Update-Percentage"]
				all[exact(c.Package)] = record{c, f["SHA256"], number(f["Size"]), phase != "" && phase != "100"}
			}
		}
	}
	return all, nil
}
