package policy

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Warnings describes the values that are valid, but probably do not do what their author meant.
// They are not errors, because stored policies must load and keep their meaning.
func (p *Policy) Warnings(now time.Time) (all []string) {
	for _, entry := range p.Packages.Exclude {
		if glob, why := meantGlob(entry); why != "" {
			all = append(all, fmt.Sprintf("warning: packages.exclude entry %q probably excludes nothing: %s; write %q", entry, why, glob))
		}
	}
	return slices.Concat(all, p.CommonWarnings(now), fleet.FactWarnings(p.Selectors()))
}

// CommonWarnings is Warnings without those about exclusions and selectors. A caller that knows the
// fleet gets better ones from IdleExclusions and fleet.Warnings.
func (p *Policy) CommonWarnings(now time.Time) (all []string) {
	if keyword := meantKeyword(p.Target.Name); p.Target.Action == Packages && keyword != "" {
		all = append(all, fmt.Sprintf("warning: target.packages names a package called %s; did you mean %s?", p.Target.Name, keyword))
	}
	if p.Schedule.EitherDay() {
		all = append(all, fmt.Sprintf(`warning: schedule %q runs on the days that match either of its two day fields; for the second Tuesday of each month, write "0 9 * * 2#2" or "2nd Tue 09:00"`, p.Schedule))
	}
	if p.Schedule.skipsMonths() {
		all = append(all, fmt.Sprintf(`warning: schedule %q runs in only four or five months of a year; for every month, write a form such as "last Fri 09:00"`, p.Schedule))
	}
	all = slices.Concat(all, p.Schedule.quartzWarnings(), p.checkWarnings(), p.advisoryWarnings(), p.rebootWindowWarnings())
	for _, f := range p.Freezes {
		if !f.Until.After(now) {
			all = append(all, fmt.Sprintf("warning: freeze %q has ended and does not repeat; update its dates or remove it", f))
		}
	}
	return all
}

// rebootWindowWarnings names the waves whose hosts would reboot in another wave's windows.
func (p *Policy) rebootWindowWarnings() (all []string) {
	if p.Debt.Reboot == 0 {
		return nil
	}
	shared := fmt.Sprint(p.rebootWindows())
	for i, w := range p.Waves {
		if own := p.WindowsIn(i); len(own) > 0 && fmt.Sprint(own) != shared {
			all = append(all, fmt.Sprintf("warning: the hosts of wave %s pay their reboot debt in the windows %s, not %s; give them a policy of their own to change that", w.Name, shared, own))
		}
	}
	return all
}

var (
	archSuffix  = regexp.MustCompile(`\.(x86_64|aarch64|noarch|i686|ppc64le|s390x|amd64|arm64)$`)
	regexRepeat = regexp.MustCompile(`\.\+|(^|[^0-9])\.\*`) // python3.* is a useful glob
	capitalized = regexp.MustCompile(`^[A-Z][^A-Z]*$`)      // rpm has names such as NetworkManager
)

// meantGlob returns the glob that an entry of exclude probably stands for, and why it is not that
// glob. why is "" for an entry that looks right.
func meantGlob(entry string) (glob, why string) {
	switch {
	case regexRepeat.MatchString(entry):
		return strings.NewReplacer(".*", "*", ".+", "?*").Replace(entry), "entries are not regular expressions"
	case strings.HasSuffix(entry, "-"):
		return entry + "*", "an entry must match the whole name"
	case archSuffix.MatchString(entry):
		return archSuffix.ReplaceAllString(entry, ""), "names have no architecture"
	case capitalized.MatchString(entry):
		return strings.ToLower(entry), "names are case-sensitive"
	}
	return entry, ""
}

// globHint suggests the glob for a refused entry of exclude that is a simple regular expression.
// As in unattended-upgrades, one without a final $ matches a prefix.
func globHint(entry string) string {
	glob, whole := strings.CutSuffix(strings.TrimPrefix(entry, "^"), "$")
	glob = strings.NewReplacer(`\.`, ".", `\+`, "+", `\-`, "-", ".*", "*", ".+", "?*").Replace(glob)
	if !excludePattern().MatchString(glob) {
		return ""
	}
	if !whole && !strings.HasSuffix(glob, "*") {
		glob += "*"
	}
	return fmt.Sprintf("; entries are not regular expressions, so write %q", glob)
}

// IdleExclusions describes the entries of Exclude that match none of the pending packages, with
// the packages that each probably stands for. An entry in another program's syntax is also
// described if it matches only some of those packages.
func (o *PackageOptions) IdleExclusions(pending []string) (warnings []string) {
	for _, entry := range o.Exclude {
		glob, why := meantGlob(entry)
		prefix := strings.TrimRight(strings.ToLower(strings.ReplaceAll(glob, ".*", "*")), "-*") + "*"
		var meant []string
		for _, name := range pending {
			if matches, _ := path.Match(prefix, strings.ToLower(name)); matches && !o.Excludes(name) { // excludePattern admits no malformed pattern
				meant = append(meant, name)
			}
		}
		text := fmt.Sprintf("warning: packages.exclude entry %q", entry)
		if why != "" {
			text += fmt.Sprintf(" (%s; write %q)", why, glob)
		}
		switch {
		case !slices.ContainsFunc(pending, (&PackageOptions{Exclude: []string{entry}}).Excludes):
			text += " matches no pending update"
		case why != "" && len(meant) > 0:
			text += " matches only some pending updates"
		default:
			continue
		}
		if len(meant) > 0 {
			text += ", and does not exclude " + humanize.List(meant, 5, len(meant))
		} else if hint := nearest.DidYouMean(entry, pending); hint != "" {
			text += "; " + hint
		}
		warnings = append(warnings, text)
	}
	return warnings
}

var keywordSpelling = regexp.MustCompile(`(?i)^(security|all)([ _-](updates?|upgrades?|patches|packages|only))?$`)

// meantKeyword returns the keyword of target.packages of which name is another spelling, or "".
func meantKeyword(name string) string {
	if m := keywordSpelling.FindStringSubmatch(name); m != nil && name != strings.ToLower(m[1]) {
		return strings.ToLower(m[1])
	}
	return ""
}

// Respell rewrites a spelling such as "packages: Security" in a new policy to its keyword. Parse
// cannot do that, because in a stored policy the same text names a package.
func Respell(source string) string {
	if len(source) > MaxNew {
		return source
	}
	d, _, err := readDocument([]byte(source))
	if err != nil {
		return source // Parse reports it
	}
	values := d.Target[string(Packages)].values()
	keyword := meantKeyword(values[0].s)
	if len(values) > 1 || keyword == "" {
		return source
	}
	text, _ := syntax.Text([]byte(source)) // readDocument has decoded it
	lines, at := strings.Split(string(text), "\n"), values[0].at
	if at.Line < 1 || at.Line > len(lines) {
		return source
	}
	line := []rune(lines[at.Line-1])
	start := min(max(0, at.Column-1), len(line))
	lines[at.Line-1] = string(line[:start]) + strings.Replace(string(line[start:]), values[0].s, keyword, 1)
	return strings.Join(lines, "\n")
}
