package pkgdb

import (
	"bytes"
	"context"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// ScriptCache has the commands that were found in each maintainer script, so that only those of updated packages are
// read again. The zero value is empty. It is not safe for concurrent use.
type ScriptCache struct{ byPath map[string]readScript }

// readScript is the result for one version of a script.
type readScript struct {
	inode   uint64
	changed unix.Timespec
	words   []string
}

// Stoppers returns the installed packages whose scripts stop something before an update is unpacked, each with the
// words of those commands. The service then stays down until the package is configured.
//
// Nothing declares that, so this reads the scripts. The answer orders an installation, and says which packages
// to leave out for a misconfigured service. RPM packages restart their services at the end of the
// transaction, and are not read.
func (d Database) Stoppers(cache *ScriptCache) map[string][]string {
	return d.commands(cache, "*.pre[ri][mn]*", stopCommand(), "stop", "--now")
}

// Restarters is Stoppers for the commands that restart something once an update is unpacked.
func (d Database) Restarters(cache *ScriptCache) map[string][]string {
	return d.commands(cache, "*.postinst", restartCommand(), "restart")
}

// commands returns the words of some commands by package. It parses only the scripts that have one of the hints.
// A cache serves one kind of command.
func (d Database) commands(cache *ScriptCache, scripts string, command *regexp.Regexp, hints ...string) map[string][]string {
	found, read := map[string][]string{}, map[string]readScript{}
	files, _ := filepath.Glob(filepath.Join(d.Root, "var/lib/dpkg/info", scripts)) // the pattern is valid
	for _, file := range files {
		var info unix.Stat_t
		if unix.Stat(file, &info) != nil { // the package has just been removed
			continue
		}
		r := cache.byPath[file]
		if r.inode != info.Ino || r.changed != info.Ctim {
			r = readScript{inode: info.Ino, changed: info.Ctim}
			script, err := safefile.Bytes(file, input.MaxSettings)
			if err != nil {
				continue
			}
			if slices.ContainsFunc(hints, func(hint string) bool { return bytes.Contains(script, []byte(hint)) }) {
				r.words = runsOnUpgrade(string(script), command)
			}
		}
		if read[file] = r; len(r.words) > 0 {
			found[packageOfScript(file)] = append(found[packageOfScript(file)], r.words...)
		}
	}
	cache.byPath = read
	return found
}

var (
	stopCommand    = lazy.Regexp(`(^|\s)(--)?stop(_\w+)?([\s;]|$)|\b(disable|mask)\b.* --now\b|--now (disable|mask)\b`)
	restartCommand = lazy.Regexp(`\b(systemctl|deb-systemd-invoke|invoke-rc\.d|service)\s(.*\s)?(try-)?restart([\s;]|$)`)
	upgradeWord    = lazy.Regexp(`(^|[^-\w])(upgrade|configure)\b`)
	otherAction    = lazy.Regexp(`\b(remove|purge|deconfigure|install|failed-upgrade|abort-upgrade)\b`)
	caseArm        = lazy.Regexp(`^\(?[-\w*"'| ]+\)`)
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

// runsOnUpgrade returns the words of the matching commands that a maintainer script runs in an upgrade, and of their loops.
func runsOnUpgrade(script string, command *regexp.Regexp) (words []string) {
	type block struct{ skipped, taken bool } // taken is set once an upgrade has entered an arm of a case
	open := []block{{}}                      // the script, and each open if and case
	for l := range linesOf(stopFunction().ReplaceAllString(script, "")) {
		line, first := l.text, l.firstWord()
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
		if runs && first != "echo" && command.MatchString(line) {
			words = append(words, l.words()...)
		}
		if len(open) > 1 && blockEnd().MatchString(line) {
			open = open[:len(open)-1]
		}
	}
	return words
}

// StopWords returns the words of all commands that stop something in the scripts of some installed packages, and
// of their loops. Of an RPM package, it reads only the script that runs at the end of a transaction.
func (d Database) StopWords(ctx context.Context, names []string) (words []string) {
	for line := range linesOf(d.scriptsOf(ctx, names)) {
		if stopCommand().MatchString(line.text) {
			words = append(words, line.words()...)
		}
	}
	return words
}

// scriptsOf leaves out what it cannot read, because a package may have just been removed.
func (d Database) scriptsOf(ctx context.Context, names []string) string {
	if d.Format == packages.RPM {
		text, _ := d.Ask(ctx, "rpm", append([]string{"--query", "--nosignature", "--nodigest", "--queryformat", `%{POSTTRANS}\n`, "--"}, names...)...)
		return text
	}
	var text strings.Builder
	files, _ := filepath.Glob(filepath.Join(d.Root, "var/lib/dpkg/info/*.p[ro][es]*")) // the pattern is valid
	for _, file := range files {
		if slices.Contains(names, packageOfScript(file)) {
			script, _ := safefile.Bytes(file, input.MaxSettings)
			text.WriteString(string(script) + "\n")
		}
	}
	return text.String()
}

func packageOfScript(file string) string {
	name, _, _ := strings.Cut(strings.TrimSuffix(filepath.Base(file), filepath.Ext(file)), ":")
	return name
}
