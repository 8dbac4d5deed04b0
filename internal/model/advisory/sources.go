package advisory

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// span is the versions of a source package that an update passes: those above from, up to to.
type span struct {
	source, from, to string
	// byABI is set if from and to stand for all uploads of a kernel's ABI.
	byABI bool
	// secured is set if the update comes from a security suite.
	secured bool
}

// endsAt reports whether a version of the source package is the one that the update installs.
func (s span) endsAt(version string) bool {
	if s.byABI {
		version = lastOfABI(version)
	}
	return packages.Deb.Compare(version, s.to) == 0
}

// spans returns the source packages whose fixes an update can bring. A signed image or a kernel's
// metapackage has a source of its own, while advisories name the one that has the code. That source is
// derived from names and versions: agents of all releases report those, and metapackages have no Built-Using.
func (f *Feed) spans(u *packages.Update) []span {
	own := span{source: cmp.Or(u.Source, u.Name), from: cmp.Or(u.SourceInstalled, u.Installed), to: cmp.Or(u.SourceVersion, u.Version), secured: u.Security}
	all := []span{own}
	if flavour, ok := strings.CutPrefix(own.source, "linux-meta"); ok {
		all = append(all, span{source: "linux" + flavour, from: lastOfABI(u.Installed), to: lastOfABI(u.Version), byABI: true})
		return append(all, spansOfLeftSeries(flavour, u)...)
	}
	for _, source := range unsignedSources(own.source) {
		all = append(all, span{source: source, from: f.unsignedVersion(source, u.Installed, own.from), to: f.unsignedVersion(source, u.Version, own.to)})
	}
	return all
}

// kernelSeries matches the series in a kernel's version, and seriesSuffix that in a source such as linux-aws-6.17.
var (
	kernelSeries = lazy.Regexp(`^\d+\.\d+`)
	seriesSuffix = lazy.Regexp(`-\d+\.\d+$`)
)

// spansOfLeftSeries returns the rest of the old series if a metapackage moves to a newer one, which is assumed to have
// its fixes. Ubuntu's rolling kernels change their source then. Agents do not report the old source, but only
// these two can have versions of that series.
func spansOfLeftSeries(flavour string, u *packages.Update) (all []span) {
	series := kernelSeries().FindString(u.Installed)
	if series == "" || series == kernelSeries().FindString(u.Version) {
		return nil
	}
	line := "linux" + seriesSuffix().ReplaceAllString(flavour, "")
	for _, source := range []string{line + "-" + series, strings.TrimSuffix(line, "-hwe")} {
		if source != "linux"+flavour {
			all = append(all, span{source: source, from: lastOfABI(u.Installed), to: series + ".999999", byABI: true})
		}
	}
	return all
}

// kernelABI matches the upstream version and the ABI number in 5.15.0-100.110 and in 5.15.0.100.97.
var kernelABI = lazy.Regexp(`^(\d+\.\d+\.\d+)[.-](\d+)\b`)

// lastOfABI returns a version above all uploads of an Ubuntu kernel's ABI, and below the next ABI.
// Only the ABI is common to a kernel and its metapackage, which counts its own uploads.
func lastOfABI(version string) string {
	if m := kernelABI().FindStringSubmatch(version); m != nil {
		return m[1] + "-" + m[2] + ".999999"
	}
	return version
}

// signedPart matches what signing adds to a name, as in linux-signed-6.12-amd64 and fwupd-amd64-signed.
var signedPart = lazy.Regexp(`-(signed|amd64|arm64|armhf|i386|ia32|loong64|riscv64)\b`)

// signedFrom has the sources of the images whose names, without signedPart, are not those of their source.
var signedFrom = map[string][]string{
	"grub-efi":         {"grub2"},
	"grub2":            {"grub2", "grub2-unsigned"},
	"shim-helpers":     {"shim"},
	"fwupd":            {"fwupd", "fwupd-efi"},
	"systemd-boot-efi": {"systemd"},
}

// unsignedSources returns the sources that a signed source package may be made from, or nil for any other package.
func unsignedSources(source string) []string {
	if !strings.Contains(source+"-", "-signed-") {
		return nil
	}
	name := signedPart().ReplaceAllString(source, "")
	if sources := signedFrom[name]; sources != nil {
		return sources
	}
	return []string{name}
}

// replacedDash matches a version up to the plus sign that took the place of its dash.
var replacedDash = lazy.Regexp(`^(?:1\+)?(.+)\+(\d)`)

// unsignedVersion returns the version of source that a signed package was made from, given the
// signed package's binary and source versions.
func (f *Feed) unsignedVersion(source, binary, own string) string {
	if !strings.Contains(binary, "-") { // 1+2.06+13+deb12u2 is from 2.06-13+deb12u2
		return replacedDash().ReplaceAllString(own, "$1-$2")
	}
	// 1.187.6+2.06-2ubuntu14.4 is from 2.06-2ubuntu14.4. This form cannot have the epoch.
	version, appended := strings.CutPrefix(binary, own+"+")
	if !appended || !strings.Contains(version, "-") {
		return binary
	}
	if fixes := f.fixes[source]; len(fixes) > 0 {
		newest := fixes[len(fixes)-1].version
		return newest[:strings.IndexByte(newest, ':')+1] + version
	}
	return version
}

// above returns the fixes that are newer than a version.
func above(fixes []fix, version string) []fix {
	return fixes[sort.Search(len(fixes), func(i int) bool { return packages.Deb.Compare(fixes[i].version, version) > 0 }):]
}

// within returns the fixes of a span, oldest first.
func (f *Feed) within(s span) []fix {
	fixes := above(f.fixes[s.source], s.from)
	fixes = fixes[:len(fixes)-len(above(fixes, s.to))]
	if slices.ContainsFunc(fixes, s.lacks) {
		return slices.DeleteFunc(slices.Clone(fixes), s.lacks)
	}
	return fixes
}

// lacks reports whether a fix is in a build of Ubuntu Pro that the update does not continue. FIPS and
// ESM builds keep the name of their source, and their versions sort among the ordinary ones.
// A later upstream version is assumed to have the fixes of ESM.
func (s span) lacks(x fix) bool {
	upstream := x.version[:strings.LastIndexByte(x.version, '-')+1]
	return isFIPS(x.version) && !isFIPS(s.source) && !isFIPS(s.to) ||
		isESM(x.version) && !isESM(s.to) && !s.secured && strings.HasPrefix(s.to, upstream)
}

func isESM(version string) bool {
	return strings.Contains(version, "+esm") || strings.Contains(version, "~esm")
}

func isFIPS(text string) bool {
	return strings.Contains(text, "fips") || strings.Contains(text, "Fips")
}

// between returns the fixes that an update brings.
func (f *Feed) between(u *packages.Update) (fixes []fix) {
	if u.Installed == "" {
		return nil
	}
	for _, s := range f.spans(u) {
		fixes = append(fixes, f.within(s)...)
	}
	return fixes
}
