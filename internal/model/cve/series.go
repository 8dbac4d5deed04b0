package cve

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"

	deb "pault.ag/go/debian/version"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Series is what a distribution's changelog says of the CVEs in its kernels of one series,
// where it differs from upstream's versions.
type Series struct {
	Series string `json:"series"` // 6.1
	// Changes by CVE, the oldest first: the version of a package, behind a plus if it brought
	// the fix and behind a minus if it took it out.
	Changes map[ID][]string `json:"changes"`
}

func (d *Data) seriesOf(v Version, pkg string) *Series {
	for _, s := range d.Series {
		if pkg != "" && s.Series == v.Series().String() {
			return s
		}
	}
	return nil
}

// correct is how a package of the series stands to a CVE, given how upstream's version does.
func (s *Series) correct(id ID, pkg string, upstream Standing) Standing {
	if s == nil || !upstream.Had {
		return upstream
	}
	for _, change := range s.Changes[id] {
		if comparePackage(change[1:], pkg) <= 0 {
			upstream.Open = change[0] == '-'
		}
	}
	return upstream
}

// comparePackage orders versions of Debian's packages.
func comparePackage(a, b string) int {
	return cmp.Compare(deb.Compare(deb.Version{Version: a}, deb.Version{Version: b}), 0)
}

var (
	changelogHead = lazy.Regexp(`^linux[a-z0-9.-]* \(([0-9]+\.[0-9]+[^)]*)\)`)
	changelogItem = lazy.Regexp(`^ +[*-] `)
	mentioned     = lazy.Regexp(`CVE-[0-9]{4}-[0-9]{4,10}`)
	bracketed     = lazy.Regexp(`\([^()]*CVE-[^()]*\)`)
	takesAway     = lazy.Regexp(`(?i)^(drop|remove|disable|back out|undo) |\brevert`)
	processors    = lazy.Regexp(`^(\[[^\]]*\] *)+`)
)

// maxChangelog bounds a changelog, in bytes: Debian's has some 10 MB.
const maxChangelog = 64 << 20

// item is one entry of a changelog.
type item struct{ pkg, text string }

// ParseChangelog reads what Debian's changelog of the kernel's package says of the CVEs, and
// keeps what upstream's versions do not tell. Entries are joined by the CVE that they name,
// else by the fix's title.
func (d *Data) ParseChangelog(r io.Reader) ([]*Series, error) {
	items, err := readItems(io.LimitReader(r, maxChangelog))
	if err != nil {
		return nil, err
	}
	titles := d.titles()
	series := map[Version]*Series{}
	for _, it := range slices.Backward(items) { // the oldest is at the end
		v, pkg, ok := upstreamOf(it.pkg)
		if !ok {
			continue
		}
		s := series[v.Series()]
		if s == nil {
			s = &Series{Series: v.Series().String(), Changes: map[ID][]string{}}
			series[v.Series()] = s
		}
		sign, text := "+", processors().ReplaceAllString(it.text, "")
		if reverted, ok := strings.CutPrefix(text, "Revert "); ok && titles[titleOf(text)] == "" { // else the fix is a revert
			sign, text = "-", strings.Trim(reverted, `" `)
		}
		for _, id := range named(text, titles) {
			record, known := d.Find(id)
			at := record.In(v)
			if !known || !at.Had || len(s.Changes[id]) == 0 && at.Open == (sign == "-") {
				continue // upstream's version says the same
			}
			if inParts := len(record.Lacks(v.Series())) > 1; sign == "+" && (!brings(text, record) || at.Open && inParts) {
				continue
			}
			s.Changes[id] = append(s.Changes[id], sign+pkg)
		}
	}
	var out []*Series
	newest := slices.MaxFunc(append(slices.Collect(maps.Keys(series)), Version{}), Version.Compare)
	for v, s := range series {
		if len(s.Changes) > 0 || v == newest { // that takes the place of what an earlier changelog said, also if it is nothing
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b *Series) int { return strings.Compare(a.Series, b.Series) })
	return out, nil
}

func upstreamOf(pkg string) (Version, string, bool) {
	m := debianVersion().FindStringSubmatch("Debian " + pkg)
	if m == nil {
		return Version{}, "", false
	}
	v, err := ParseVersion(m[2])
	return v, pkg, err == nil
}

// titles maps the titles of fixes to their CVEs. One that several have joins nothing.
func (d *Data) titles() map[string]ID {
	out := make(map[string]ID, len(d.Records))
	for _, r := range d.Records {
		key := TitleKey(r.Title)
		if _, twice := out[key]; twice {
			out[key] = ""
		} else {
			out[key] = r.ID
		}
	}
	return out
}

// TitleKey is what titles of the same change have in common, however they are spaced.
func TitleKey(s string) string { return strings.ToLower(strings.Join(strings.Fields(s), " ")) }

// Mentioned are the CVEs whose names a text has.
func Mentioned(text string) (out []ID) {
	for _, id := range mentioned().FindAllString(text, -1) {
		out = append(out, ID(id))
	}
	return out
}

// brings says that an entry which is about a CVE has its fix: it has the title; or it names the CVE in
// brackets, as is Debian's custom, and takes nothing away.
func brings(text string, r Record) bool {
	return TitleKey(text) == TitleKey(r.Title) || titleOf(text) == TitleKey(r.Title) ||
		!takesAway().MatchString(text) && !slices.Contains(Mentioned(bracketed().ReplaceAllString(text, "")), r.ID)
}

// titleOf is the TitleKey of an entry without the CVEs that it names.
func titleOf(text string) string { return TitleKey(bracketed().ReplaceAllString(text, "")) }

// named are the CVEs that an entry is about.
func named(text string, titles map[string]ID) []ID {
	out := Mentioned(text)
	if id := titles[TitleKey(text)]; len(out) == 0 && id != "" {
		out = append(out, id)
	}
	return out
}

// readItems reads the entries, which may go over several lines.
func readItems(r io.Reader) ([]item, error) {
	var out []item
	pkg, open := "", false
	in := bufio.NewScanner(r)
	in.Buffer(nil, 1<<20)
	for in.Scan() {
		line := in.Text()
		if m := changelogHead().FindStringSubmatch(line); m != nil {
			pkg, open = m[1], false
			continue
		}
		switch text := strings.TrimSpace(line); {
		case text == "" || strings.HasPrefix(line, " -- ") || strings.HasPrefix(text, "https://"):
			open = false
		case changelogItem().MatchString(line):
			out, open = append(out, item{pkg, text[2:]}), true
		case open:
			out[len(out)-1].text += " " + text
		}
	}
	if pkg == "" && in.Err() == nil {
		return nil, errors.New("no kernel entry found, expected a line such as \"linux (6.1.170-3) bookworm\"")
	}
	return out, in.Err()
}
