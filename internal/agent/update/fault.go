package update

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/guard"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Origins finds the binary packages that a service is made of. It leaves out what it cannot find out.
type Origins interface {
	// Of returns the packages that have a service's unit file and scripts, its executables, and its shared libraries.
	Of(ctx context.Context, service string) (own, programs, libraries []string)
}

// faultLimit is the time for collecting evidence, while the host is drained.
const faultLimit = 30 * time.Second

// ServiceFault returns the evidence about a service that an update has broken.
func (u *Updater) ServiceFault(ctx context.Context, of converge.InstalledSet, service string) converge.Fault {
	ctx, cancel := context.WithTimeout(ctx, faultLimit)
	defer cancel()
	f := converge.Fault{Service: service}
	log, err := u.Services.Log(ctx, service)
	if err != nil {
		log = "cannot read the log: " + err.Error()
	}
	f.UnitLog = lastLines(log)
	t, err := u.store.get(of.Tx)
	if err != nil || u.Origins == nil {
		return f
	}
	own, programs, libraries := u.Origins.Of(ctx, service)
	// An interpreter that runs an updated script is no more suspect than a library.
	if !slices.ContainsFunc(t.Changes, func(c pkgmgr.Change) bool { return slices.Contains(own, c.Name) }) {
		own = programs
	}
	f.Owners, f.Libraries, f.Logged = own, slices.Concat(programs, libraries), u.packagesIn(ctx, log)
	for _, c := range t.Changes {
		if language := t.Languages[service]; language != "" && restart.LanguageOf(c.Name) == language {
			f.Modules = append(f.Modules, c.Name)
		}
	}
	return f
}

// loggedFile matches the path of a file with a suffix, below a directory that only packages write to.
var loggedFile = lazy.Regexp(`/(?:usr|lib|lib64)/[\w+@/.-]*\.\w+`)

// packagesIn returns the packages that have the files in a log, the last file first. It opens none of them.
func (u *Updater) packagesIn(ctx context.Context, log string) []string {
	const maxPaths = 50
	paths := loggedFile().FindAllString(log, -1)
	paths = slices.DeleteFunc(paths[max(0, len(paths)-maxPaths):], func(path string) bool { return strings.Contains(path, "..") })
	slices.Reverse(paths)
	return u.PackagesOf(ctx, paths)
}

// PackagesOf returns the packages that have some files, in the order of the files. It opens none of them.
func (u *Updater) PackagesOf(ctx context.Context, paths []string) (names []string) {
	database, _ := u.Database()
	var spellings []string
	for _, path := range paths {
		if match := belowMergedUsr().FindStringSubmatch(path); match != nil {
			spellings = append(spellings, match[1], "/usr"+match[1])
		} else {
			spellings = append(spellings, path)
		}
	}
	owners := database.OwnersOfPaths(ctx, spellings)
	for _, path := range spellings {
		names = append(names, owners[path]...)
	}
	return names
}

// belowMergedUsr matches a path that is the same with and without /usr. dpkg knows only the one that a package has.
var belowMergedUsr = lazy.Regexp(`^(?:/usr)?(/(?:s?bin|lib|lib64)/.*)`)

// ChangeFault returns the evidence about an error of Change, and the error without the package
// manager's output, which follows its first line.
func (u *Updater) ChangeFault(of converge.InstalledSet, err error) (converge.Fault, error) {
	if reverted, ok := errors.AsType[*guard.RevertedError](err); ok {
		return converge.Fault{Symptom: verdict.Symptom{Code: verdict.UnitFailed, Unit: agentService}, Code: reason.PackageUnhealthy,
			Owners: []string{reverted.Change.Name}, UnitLog: lastLines(reverted.Log)}, fmt.Errorf("%s%w", converge.Unhealthy, err)
	}
	message, _, _ := strings.Cut(err.Error(), "\n")
	f := converge.Fault{Output: lastLines(err.Error()), Scripts: pkgmgr.FailedPackages(err), Restored: pkgmgr.Unconfigured(err)}
	refusal, refused := errors.AsType[*pkgmgr.Refusal](err)
	if refused {
		f.Code = refusal.Code
	}
	f.Symptom.Code = verdict.ScriptFailed
	if refused || pkgmgr.IsOfHost(err) {
		f.Symptom.Code = verdict.HostTrouble
	}
	t, _ := u.store.get(of.Tx) // without it there is no guess
	for _, c := range t.Changes {
		if slices.Contains(f.Scripts, c.Name) || (len(f.Scripts) == 0 && names(message, c)) {
			f.Owners = append(f.Owners, c.Name)
		}
	}
	return f, errors.New(message)
}

var versionSuffix = lazy.Regexp(`^-[0-9]`)

// names reports whether a message has a package as NAME, NAME:ARCH or NAME-VERSION. The name of
// the package manager at its start does not count.
func names(message string, c pkgmgr.Change) bool {
	for i, word := range strings.Fields(message) {
		word = strings.Trim(word, `"'(),;:`)
		rest, ok := strings.CutPrefix(word, c.Name)
		manager := i == 0 && slices.Contains([]string{"apt", "dpkg", "dnf", "rpm"}, word)
		wholeName := rest == "" || rest == ":"+c.Arch || versionSuffix().MatchString(rest)
		if ok && wholeName && !manager {
			return true
		}
	}
	return false
}

// lastLines returns the end of a text, as much as a report takes.
func lastLines(text string) string {
	text = strings.TrimSpace(text)
	if over := len(text) - wire.MaxUpdateLog; over > 0 {
		text = text[over:]
		if _, whole, ok := strings.Cut(text, "\n"); ok {
			text = whole
		}
	}
	return text
}
