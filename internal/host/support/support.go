// Package support reads what a host's own files say about the end of its security support.
package support

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Release is what a host knows of its own release. Either field may be "".
type Release struct {
	Codename string
	// End is the last day of its security support, such as 2028-06-30.
	End string
}

// read returns "" for a file that cannot be read. The server has dates of its own.
func read(root, name string) string {
	text, _ := safefile.Bytes(filepath.Join(root, name), input.MaxSettings)
	return string(text)
}

// ReleaseOf reads os-release, and the table of the package distro-info-data.
func ReleaseOf(root string) Release {
	values := map[string]string{}
	for line := range strings.Lines(cmp.Or(read(root, "etc/os-release"), read(root, "usr/lib/os-release"))) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[key] = strings.Trim(value, `"'`)
	}
	r := Release{values["VERSION_CODENAME"], values["SUPPORT_END"]}
	if id := values["ID"]; packages.DayEnd(r.End).IsZero() && packages.CheckName(id) == nil {
		r.End = endInTable(read(root, "usr/share/distro-info/"+id+".csv"), values["VERSION_ID"])
	}
	if packages.DayEnd(r.End).IsZero() {
		r.End = ""
	}
	return r
}

// endInTable returns the end of a release's free support. Debian's includes LTS, whose date an old table may lack.
func endInTable(table, version string) string {
	heading, rows, _ := strings.Cut(table, "\n")
	columns := strings.Split(strings.TrimSpace(heading), ",")
	column := slices.Index(columns, "eol-lts")
	if column < 0 && !strings.Contains(table, ",sid,") {
		column = slices.Index(columns, "eol")
	}
	for row := range strings.Lines(rows) {
		cells := strings.Split(strings.TrimSpace(row), ",")
		if version != "" && strings.TrimSuffix(cells[0], " LTS") == version && column >= 0 && column < len(cells) {
			return cells[column]
		}
	}
	return ""
}

// Ending returns the distribution's installed packages that debian-security-support lists as ended or ending.
func Ending(root string, in *packages.Installed) (all []packages.Ending) {
	const dir = "usr/share/debian-security-support/"
	if in.Platform.OS != "debian" {
		return nil
	}
	list := read(root, dir+"security-support-ended.deb"+in.Platform.Release) + "\n" + read(root, dir+"security-support.deb"+in.Platform.Release)
	for line := range strings.Lines(list) {
		pattern, day := entry(strings.Fields(line))
		for release, group := range in.Releases() {
			e := packages.Ending{Source: release.Source(), Day: day}
			if pattern != nil && group.Origin == (packages.Origin{}) && pattern.MatchString(e.Source) && !slices.Contains(all, e) {
				all = append(all, e)
			}
		}
	}
	return all[:min(len(all), packages.MaxNotes)]
}

// entry reads a line with a pattern, a status in the newer format, the last supported version and a date.
// The pattern is nil for any other line, such as one about limited support.
func entry(words []string) (pattern *regexp.Regexp, day string) {
	if len(words) > 1 && words[1] == "non-supported" {
		words = slices.Delete(words, 1, 2)
	}
	if len(words) < 3 || strings.HasPrefix(words[0], "#") || words[1] == "limited" || packages.DayEnd(words[2]).IsZero() {
		return nil, ""
	}
	pattern, _ = regexp.Compile("^(?:" + words[0] + ")$") // nil if it is invalid
	return pattern, words[2]
}
