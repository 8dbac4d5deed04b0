package apt

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

var (
	lockError  = lazy.Regexp(`(?m)^(?:E|dpkg): .*(?:(?:get|acquire) .*\block\b|lock was locked|locked by another).*`)
	dpkgError  = lazy.Regexp(`(?m)^dpkg: error processing (?:package |archive )?(?:\S*/(?:\d+-)?)?([^\s_]+)\S* \(.*\n\s*(.*)`)
	unmetError = lazy.Regexp(`unmet dependencies:\n\s*(.*)`)
	aptError   = lazy.Regexp(`(?m)^E: (.*)`)
	// scriptError matches the causes in a dpkgError that are a package's script. Its group is the package.
	scriptError = lazy.Regexp(`(?:(\S+) package .*)?(?:script subprocess|subprocess .*script)`)
	// debconfLock fails the script of every package that asks questions.
	debconfLock = lazy.Regexp(`(?m)^debconf: .* is locked by another process`)
	// lateHookError is apt's message about a hook that runs after dpkg.
	lateHookError = lazy.Regexp(`(?m)^E: Problem executing scripts (DPkg|APT::Install)::Post-Invoke.*`)
	// progress matches the lines that would push a script's messages out of the last lines.
	progress = lazy.Regexp(`^(\s*$|\(?Reading |Building |Get:|Selecting previously |Preparing to unpack |Unpacking |Setting up |Processing triggers )`)
)

// explain replaces the error of apt or dpkg with the first cause in its output.
func explain(out string, err error) error {
	if err == nil {
		return nil
	}
	text := pkgmgr.Clean(out + "\n" + boot.Complaint(err))
	return blame(pkgmgr.Failed(cause(text, err), text), nil)
}

// blame marks an error with the packages whose scripts have failed in its output, except some.
// A full disk is not the fault of a script.
func blame(err error, except []string) error {
	if _, refused := errors.AsType[*pkgmgr.Refusal](err); refused {
		return err
	}
	failures := scriptFailures(pkgmgr.OutputOf(err), except)
	if own := withoutLocked(failures); len(own) > 0 {
		failures = own
	}
	var failed []string
	for _, f := range failures {
		failed = append(failed, f.name)
	}
	return pkgmgr.ScriptsFailed(err, failed)
}

// scriptFailure is one of dpkg's errors that a package's script has caused.
type scriptFailure struct {
	name, detail string
	// locked is set if debconf has complained of its lock since the error before.
	locked bool
}

// scriptFailures returns those in some output, except those of some packages.
func scriptFailures(text string, except []string) (all []scriptFailure) {
	previous := 0
	for _, at := range dpkgError().FindAllStringSubmatchIndex(text, -1) {
		id, detail := text[at[2]:at[3]], text[at[4]:at[5]]
		if script := scriptError().FindStringSubmatch(detail); script != nil {
			all = append(all, scriptFailure{withoutArch(cmp.Or(script[1], id)), detail, debconfLock().MatchString(text[previous:at[0]])})
		}
		previous = at[1]
	}
	return slices.DeleteFunc(all, func(f scriptFailure) bool {
		return slices.ContainsFunc(except, func(id string) bool { return withoutArch(id) == f.name })
	})
}

// withoutLocked returns the failures of the packages that debconf's lock has never stopped.
func withoutLocked(all []scriptFailure) []scriptFailure {
	return slices.DeleteFunc(slices.Clone(all), func(f scriptFailure) bool {
		return slices.ContainsFunc(all, func(other scriptFailure) bool { return other.name == f.name && other.locked })
	})
}

// ignoring takes the blame for an error off the packages that could not be configured before.
func ignoring(err error, stuck []string) error {
	if len(stuck) == 0 || len(pkgmgr.FailedPackages(err)) == 0 {
		return err
	}
	text := pkgmgr.OutputOf(err)
	return blame(pkgmgr.Failed(cause(text, err, stuck...), text), stuck)
}

func withoutArch(id string) string {
	name, _, _ := strings.Cut(id, ":")
	return name
}

// cause returns the first cause in some output. stuck are the packages that could not be configured before.
func cause(text string, err error, stuck ...string) error {
	if m := dpkgError().FindStringSubmatch(text); m != nil {
		if strings.Contains(text, "No space left on device") {
			return pkgmgr.Refuse(reason.PackageNoSpace, "the disk became full while dpkg processed %s", m[1])
		}
		name, detail := m[1], m[2]
		if debconfLock().MatchString(text) {
			own := withoutLocked(scriptFailures(text, stuck))
			if len(own) == 0 {
				return pkgmgr.OfHost(fmt.Errorf("dpkg failed on %s, because another process has locked debconf's database", name))
			}
			name, detail = own[0].name, own[0].detail
		}
		return fmt.Errorf("dpkg failed on %s: %s; see /var/log/apt/term.log", name, detail)
	}
	if line := lockError().FindString(text); line != "" {
		return fmt.Errorf("%w: %s", boot.ErrForNow, strings.TrimPrefix(line, "E: "))
	}
	if m := unmetError().FindStringSubmatch(text); m != nil {
		return fmt.Errorf("unmet dependency: %s", m[1])
	}
	if m := aptError().FindStringSubmatch(text); m != nil {
		return errors.New(strings.Join(strings.Fields(m[1]), " "))
	}
	return err
}

func onHold(id string) error {
	return fmt.Errorf(`%s is excluded by the host (apt-mark hold); run "apt-mark unhold %[1]s" on the host`, id)
}

// withOutput appends the last lines that apt or dpkg printed to an error, each on a line of its own.
func withOutput(err error) error {
	const maxLines, maxLine = 20, 200
	lines := slices.DeleteFunc(strings.Split(pkgmgr.OutputOf(err), "\n"), progress().MatchString)
	if len(lines) == 0 || errors.Is(err, boot.ErrForNow) {
		return err
	}
	lines = lines[max(0, len(lines)-maxLines):]
	for i, line := range lines {
		lines[i] = strings.ToValidUTF8(line[:min(len(line), maxLine)], "")
	}
	return fmt.Errorf("%w\n%s", err, strings.Join(lines, "\n"))
}
