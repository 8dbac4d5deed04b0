package dnf

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

var (
	errDeclined = errors.New("dnf stopped at its confirmation prompt")
	// scriptError matches the messages of rpm (for a program and for Lua), dnf 4 and dnf 5. Each has the scriptlet, then the package.
	scriptError = lazy.Regexp(`(%[a-z]+)\((\S+?)-[^-\s]+-[^-\s)]+\)(?: scriptlet failed|"\]:)|Error in ([A-Z]+) scriptlet in rpm package (\S+)|[Ee]rror in (\S+) scriptlet: (\S+)-\d+:`)
	onRemoval   = lazy.Regexp(`(?i)un(trans|install)?$`)
)

// explain replaces the error of dnf or rpm with its cause.
func (m manager) explain(out string, err error) error {
	if err == nil {
		return nil
	}
	text := pkgmgr.Clean(out + "\n" + boot.Complaint(err))
	if strings.Contains(text, "Operation aborted") {
		return errDeclined
	}
	return pkgmgr.Failed(cmp.Or(m.failedScript(text), cause(pkgmgr.Clean(boot.Complaint(err)+"\n"+out)), err), text)
}

// Each expression has the messages of dnf 4, then those of dnf 5.
var (
	busyError  = lazy.Regexp(`.*(already locked by \d+|can't create transaction lock|Failed to obtain rpm transaction lock).*`)
	fetchError = lazy.Regexp(`Error downloading packages:\s*.*|Failed to download (metadata|packages).*(\n +\S.*)?`)
	// These mean that the metadata is outdated, so waiting does not help.
	goneError  = lazy.Regexp(`Status code: (404|410)|checksum doesn't match|incorrect checksum`)
	otherError = lazy.Regexp(`Error: Transaction test error:\s+.*|.*(is not signed|[Pp]ublic key for .* is not installed|more space .*filesystem|nothing provides).*|Problem[ \d]*: .*(\n +- .*)?|Error: \S.*` +
		`|you do not have any GPG public keys installed|Failed to resolve the transaction:\s*.*(\n +- .*)?|.*PGP check for package .*|Cache-only enabled but .*`)
)

// cause returns the first cause in the output of dnf or rpm, or nil.
// It wraps boot.ErrForNow for a held lock or an unreachable repository.
func cause(text string) error {
	find := func(r *regexp.Regexp) string {
		return strings.Join(strings.Fields(strings.TrimPrefix(r.FindString(text), "Error: ")), " ")
	}
	switch {
	case busyError().MatchString(text):
		return fmt.Errorf("%w: %s", boot.ErrForNow, find(busyError()))
	case fetchError().MatchString(text) && !goneError().MatchString(text):
		return fmt.Errorf("%w: %s", boot.ErrForNow, find(fetchError()))
	case fetchError().MatchString(text):
		return errors.New(find(fetchError()))
	case otherError().MatchString(text):
		return errors.New(find(otherError()))
	}
	return nil
}

// failedScript returns the first failed scriptlet of an arriving version in dnf's output, or nil.
// The error's FailedPackages are those of all such scriptlets.
func (m manager) failedScript(text string) error {
	var first error
	var failed []string
	for _, f := range scriptError().FindAllStringSubmatch(text, -1) {
		if script := f[1] + f[3] + f[5]; !onRemoval().MatchString(script) {
			name := f[2] + f[4] + f[6]
			first = cmp.Or(first, fmt.Errorf("the %s scriptlet of %s failed; see %s", script, name, m.dialect().log))
			failed = append(failed, name)
		}
	}
	return pkgmgr.ScriptsFailed(first, failed)
}

// passOverRemovalScripts reports whether scriptlets have failed, but only those of departing versions,
// and logs a warning then. Failing would bring back the version that is at fault.
func (m manager) passOverRemovalScripts(text string) bool {
	failed := scriptError().FindAllString(text, 10)
	if len(failed) == 0 || m.failedScript(text) != nil {
		return false
	}
	if m.Log != nil {
		m.Log.Warn("ignoring a failed scriptlet of a removed package version", "failed", slices.Compact(failed), "log", m.dialect().log)
	}
	return true
}

// Limits of the output in an error.
const maxLines, maxLineLength = 12, 200

// withOutput adds the last lines of the program's output to an error.
func withOutput(err error) error {
	var lines []string
	for line := range strings.Lines(pkgmgr.OutputOf(err)) {
		if line = strings.Join(strings.Fields(line), " "); strings.Trim(line, "-=") != "" {
			lines = append(lines, strings.ToValidUTF8(line[:min(len(line), maxLineLength)], ""))
		}
	}
	if len(lines) == 0 || errors.Is(err, boot.ErrForNow) {
		return err
	}
	return fmt.Errorf("%w\n%s", err, strings.Join(lines[max(0, len(lines)-maxLines):], "\n"))
}

var (
	resolveError = lazy.Regexp(`(?m)^ *Problem[ \d]*: |Unable to find a match|No match for argument|Failed to resolve the transaction`)
	// problemText is one problem of the solver: a line, and a list of the rules that lead to it.
	problemText = lazy.Regexp(`Problem[ \d]*: .*(\n +- .*)*`)
	problemRule = lazy.Regexp(`(?m)^(?:Problem[ \d]*:| +-) (.*)`)
	genericRule = lazy.Regexp(`^(cannot install the best|conflicting requests|problem with installed package)`)
)

// unresolvable reports whether dnf failed because it cannot install the packages that it was asked for.
func unresolvable(err error) bool { return resolveError().MatchString(pkgmgr.OutputOf(err)) }

// causeOf returns the rules of a solver's problem that say more than that there is one.
func causeOf(problem string) string {
	var causes []string
	for _, rule := range problemRule().FindAllStringSubmatch(problem, -1) {
		if !genericRule().MatchString(rule[1]) {
			causes = append(causes, rule[1])
		}
	}
	return strings.Join(causes, "; ")
}
