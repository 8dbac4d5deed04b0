package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/pattern"
)

// Warnings describes the values that are valid, but probably do not do what their author meant.
// They are not errors, because stored policies must load and keep their meaning.
func (p *Policy) Warnings(now time.Time) (all []string) {
	warn := func(key string, entries []string) {
		for _, entry := range entries {
			if text := pattern.Warning(key, entry); text != "" {
				all = append(all, "warning: "+text)
			}
		}
	}
	warn(excludeKey, p.Packages.Exclude)
	for _, t := range p.Restarts.Always {
		warn(pattern.TriggerKey, t.Packages)
	}
	return slices.Concat(all, p.CommonWarnings(now), fleet.FactWarnings(p.Selectors()))
}

// CommonWarnings is Warnings without those about packages and selectors. A caller that knows the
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

const excludeKey = "packages.exclude"

// IdleExclusions describes the entries of Exclude that match none of the pending packages, with
// the packages that each probably stands for. An entry in another program's syntax is also
// described if it matches only some of those packages.
func (o *PackageOptions) IdleExclusions(pending []string) (warnings []string) {
	known := pattern.Packages{Noun: "pending update", Names: pending}
	for _, entry := range o.Exclude {
		if text := known.Idle(excludeKey, entry, o.Excludes); text != "" {
			warnings = append(warnings, "warning: "+text)
		}
	}
	return warnings
}

var keywordSpelling = lazy.Regexp(`(?i)^(security|all)([ _-](updates?|upgrades?|patches|packages|only))?$`)

// meantKeyword returns the keyword of target.packages of which name is another spelling, or "".
func meantKeyword(name string) string {
	if m := keywordSpelling().FindStringSubmatch(name); m != nil && name != strings.ToLower(m[1]) {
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
