package pkgdb

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// Stoppers returns the installed packages whose scripts stop something before an update is unpacked, each with the
// words of those commands. The service then stays down until the package is configured.
//
// Nothing declares that, so this reads the scripts. The answer only orders an installation. RPM packages restart
// their services at the end of the transaction, and are not read.
func (d Database) Stoppers() map[string][]string {
	stoppers := map[string][]string{}
	files, _ := filepath.Glob(filepath.Join(d.Root, "var/lib/dpkg/info/*.pre[ri][mn]*")) // the pattern is valid
	for _, file := range files {
		script, _ := safefile.Bytes(file, input.MaxSettings) // the package may have just been removed
		name, _, _ := strings.Cut(strings.TrimSuffix(filepath.Base(file), filepath.Ext(file)), ":")
		if words := stopsOnUpgrade(string(script)); len(words) > 0 {
			stoppers[name] = append(stoppers[name], words...)
		}
	}
	return stoppers
}

var (
	stopCommand = lazy.Regexp(`(^|\s)(--)?stop(_\w+)?([\s;]|$)`)
	upgradeWord = lazy.Regexp(`(^|[^-\w])upgrade\b`)
	otherAction = lazy.Regexp(`\b(remove|purge|deconfigure|install|failed-upgrade|abort-upgrade)\b`)
	caseArm     = lazy.Regexp(`^\(?[-\w*"'| ]+\)`)
	// stopFunction matches the definition of a function whose calls count instead.
	stopFunction = lazy.Regexp(`(?ms)^stop\w* *\(\).*?^}`)
	blockEnd     = lazy.Regexp(`(^|;\s*)(fi|esac)\b`)
)

// skipsUpgrade reports whether a shell condition, or a pattern of a case, is false in an ordinary upgrade.
func skipsUpgrade(condition string) bool {
	switch upgrade := upgradeWord().MatchString(condition); {
	case strings.Contains(condition, "compare-versions"): // a migration from an old release
		return true
	case strings.Contains(condition, "!="):
		return upgrade
	default:
		return !upgrade && otherAction().MatchString(condition)
	}
}

// stopsOnUpgrade returns the words of the commands with which a maintainer script stops something in an upgrade.
func stopsOnUpgrade(script string) (words []string) {
	if !strings.Contains(script, "stop") {
		return nil
	}
	type block struct{ skipped, taken bool } // taken is set once an upgrade has entered an arm of a case
	open := []block{{}}                      // the script, and each open if and case
	for line := range strings.Lines(stopFunction().ReplaceAllString(script, "")) {
		line, _, _ = strings.Cut(" "+strings.TrimSpace(line), " #")
		line = strings.TrimSpace(line)
		first, _, _ := strings.Cut(line, " ")
		switch inner := &open[len(open)-1]; {
		case first == "if", first == "case":
			open = append(open, block{skipped: first == "if" && skipsUpgrade(line)})
		case first == "elif", first == "else":
			inner.skipped = skipsUpgrade(line)
		case caseArm().MatchString(line):
			pattern := caseArm().FindString(line)
			*inner = block{inner.taken || skipsUpgrade(pattern), inner.taken || upgradeWord().MatchString(pattern)}
		}
		guarded := strings.HasPrefix(line, "[") && skipsUpgrade(line)
		runs := !guarded && !slices.ContainsFunc(open, func(b block) bool { return b.skipped })
		if runs && first != "echo" && stopCommand().MatchString(line) {
			words = append(words, strings.FieldsFunc(line, func(c rune) bool { return strings.ContainsRune(" \t'\";", c) })...)
		}
		if len(open) > 1 && blockEnd().MatchString(line) {
			open = open[:len(open)-1]
		}
	}
	return words
}
