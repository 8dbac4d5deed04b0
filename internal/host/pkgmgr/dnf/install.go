package dnf

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// offline keeps dnf and the plugins that call their vendor off the network.
var offline = []string{"--disablerepo=*", "--disableplugin=subscription-manager,product-id,amazon-id,rhsm,local"}

// target is the version that Install or Undo brings a package to.
type target struct {
	packages.Package
	file string
	// beside is set for a package that replaces no other version, such as a kernel.
	beside bool
}

func (t target) reached(host database) bool {
	if t.beside {
		return host.has(t.Package)
	}
	all := host.versions(t.Package)
	return len(all) == 1 && all[0].Version == t.Version
}

// idle returns rpm's database once no other transaction runs.
func (m manager) idle(ctx context.Context) (database, error) {
	if err := m.AwaitUnlocked(ctx, m.LockWait, locks...); err != nil {
		return database{}, err
	}
	return m.installed(ctx)
}

func (m manager) Install(ctx context.Context, t pkgmgr.Transaction) error {
	return withOutput(m.install(ctx, t))
}

func (m manager) install(ctx context.Context, t pkgmgr.Transaction) error {
	host, err := m.idle(ctx)
	if err != nil {
		return err
	}
	var targets []target
	var added []packages.Package
	begun := m.interrupted()
	for _, c := range t.Changes {
		now, _ := host.newest(c.Package)
		switch {
		case now.Name != "" && older(c.Version, now.Version):
			continue
		case now.Version == c.Version:
			begun = true
		case c.Old != "" && now.Version != c.Old:
			return fmt.Errorf("%s was changed by another program after the update was prepared", c.Name)
		}
		targets = append(targets, target{c.Package, c.File, c.Old == ""})
		// A further kernel inherits its install reason.
		if c.Old == "" && !slices.ContainsFunc(host.versions(c.Package), func(p packages.Package) bool { return p != c.Package }) {
			added = append(added, c.Package)
		}
	}
	if !begun {
		if err := pkgmgr.CheckSpace(m.Needs(t)...); err != nil {
			return err
		}
	}
	if err := m.apply(ctx, host, targets, nil); err != nil {
		return err
	}
	if len(added) > 0 { // dnf takes a file on its command line for the administrator's choice
		if _, err := m.dnf(ctx, slices.Concat([]string{"mark", m.dialect().dependency}, nevras(added), offline, []string{"--assumeyes"})...); err != nil {
			return err
		}
	}
	m.Cache.Used(t, false)
	return nil
}

// Undo skips the packages that another program has since removed or brought to a third version.
// If an old version has no copy, it undoes the other units before it fails.
func (m manager) Undo(ctx context.Context, t pkgmgr.Transaction) error {
	return withOutput(m.undo(ctx, t))
}

func (m manager) undo(ctx context.Context, t pkgmgr.Transaction) error {
	host, err := m.idle(ctx)
	if err != nil {
		return err
	}
	running, err := m.Running()
	if err != nil {
		return err
	}
	t, lacking := m.reversible(host, t)
	var targets []target
	var added []packages.Package
	for _, c := range t.Changes {
		switch now, _ := host.newest(c.Package); {
		case c.Old == "":
			ofRunning := strings.HasPrefix(running, withoutEpoch(c.Version)+".")
			if host.has(c.Package) && !ofRunning && !m.locked(c.Name) {
				added = append(added, c.Package)
			}
		case now.Version == c.Version, now.Version == c.Old && c.OldFile != "":
			targets = append(targets, target{oldOf(c), c.OldFile, false})
		}
	}
	failed := m.apply(ctx, host, targets, added)
	if failed != nil && !m.onlyScriptsFailed(ctx, failed, targets) {
		return failed
	}
	if err := m.erase(ctx, added); err != nil {
		return err
	}
	_ = os.Remove(m.script()) // it is left if the interrupted transaction only added packages
	if err := m.restoreFiles(ctx, t, targets); err != nil {
		return err
	}
	m.Cache.Used(t, true)
	if failed != nil && lacking == nil {
		return pkgmgr.LeftUnconfigured(fmt.Errorf("the old versions are back, but %w", failed))
	}
	return lacking
}

// onlyScriptsFailed reports whether all targets were reached despite an error, as after a failed %post.
func (m manager) onlyScriptsFailed(ctx context.Context, failed error, targets []target) bool {
	if len(pkgmgr.FailedPackages(failed)) == 0 {
		return false
	}
	left, err := m.unreached(ctx, targets)
	return err == nil && len(left) == 0
}

// erase removes the packages that an update added. They stay if another package needs one of them by now.
func (m manager) erase(ctx context.Context, added []packages.Package, options ...string) error {
	if len(added) == 0 {
		return nil
	}
	host, err := m.installed(ctx)
	if err != nil {
		return err
	}
	if added = slices.DeleteFunc(slices.Clone(added), func(p packages.Package) bool { return !host.has(p) }); len(added) == 0 {
		return nil
	}
	out, err := m.Run(ctx, "rpm", slices.Concat([]string{"--erase"}, options, nevras(added))...)
	switch text := boot.Complaint(err); {
	case err == nil, strings.Contains(text, "Failed dependencies"):
		return nil
	case len(options) == 0 && m.passOverRemovalScripts(text):
		return m.erase(ctx, added, "--nopreun", "--nopostun")
	}
	return m.explain(out, err)
}

// locked reports whether a package is locked to one version. Neither rpm nor dnf 4 applies that to local files.
func (m manager) locked(name string) bool {
	d := m.dialect()
	list, _ := safefile.Bytes(m.Path(d.lockFile), input.MaxSettings) // absent without any lock
	return regexp.MustCompile(fmt.Sprintf(d.lockEntry, regexp.QuoteMeta(name))).Match(list)
}

// apply brings packages to their targets. It may erase the removable ones to do so.
func (m manager) apply(ctx context.Context, host database, targets []target, removable []packages.Package) error {
	// After an interruption, rpm's database does not show which files were written or which scriptlets ran.
	repair := m.interrupted() || slices.ContainsFunc(targets, func(t target) bool { return !t.beside && len(host.versions(t.Package)) > 1 })
	replacing, beside, err := m.files(host, targets, repair)
	if err != nil || len(replacing)+len(beside) == 0 {
		return err
	}
	commands := repairCommands(replacing, beside)
	if !repair {
		if commands, err = m.installCommands(ctx, slices.Concat(replacing, beside), removable); err != nil {
			return err
		}
	}
	out, err := m.transact(ctx, commands)
	if ctx.Err() == nil && onlyConflictsWith(out, removable) {
		// dnf cannot install and erase in one transaction, so the files change their owner first.
		out, err = m.transact(ctx, repairCommands(replacing, beside))
	}
	if err != nil {
		return err
	}
	left, err := m.unreached(ctx, targets)
	if err == nil && m.interrupted() { // the failed scriptlet has ended the commands early
		left = targets
	}
	// rpm keeps a version whose %preun has failed, beside the one that replaces it.
	if len(left) > 0 && scriptError().MatchString(out) {
		if replacing, beside, err = m.files(host, left, true); err != nil {
			return err
		}
		if out, err = m.transact(ctx, repairCommands(replacing, beside, "--nopreun")); err != nil {
			return err
		}
		left, err = m.unreached(ctx, targets)
	}
	if len(left) > 0 {
		return pkgmgr.Failed(fmt.Errorf("dnf did not replace %s with version %s; see %s", left[0].Name, left[0].Version, m.dialect().log), out)
	}
	return err
}

func (m manager) unreached(ctx context.Context, targets []target) ([]target, error) {
	host, err := m.installed(ctx)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(targets), func(t target) bool { return t.reached(host) }), nil
}

var fileConflict = lazy.Regexp(`conflicts with file from package (\S+)`)

// onlyConflictsWith reports whether rpm refused a transaction because of files that belong to the given packages.
func onlyConflictsWith(out string, pkgs []packages.Package) bool {
	conflicts, owners := fileConflict().FindAllStringSubmatch(out, -1), nevras(pkgs)
	return len(conflicts) > 0 && !slices.ContainsFunc(conflicts, func(f []string) bool { return !slices.Contains(owners, f[1]) })
}

// files returns the cached files of the targets that are not reached yet. A repair needs all of them.
func (m manager) files(host database, targets []target, repair bool) (replacing, beside []string, err error) {
	for _, t := range targets {
		switch {
		case t.reached(host) && !repair:
		case !t.reached(host) && m.locked(t.Name):
			return nil, nil, fmt.Errorf(`%s has a version lock; run "dnf versionlock delete %[1]s" on the host`, t.Name)
		case !m.Cache.Has(t.file):
			return nil, nil, fmt.Errorf("the package cache has no copy of %s %s", t.Name, t.Version)
		case t.beside:
			beside = append(beside, m.Cache.Path(t.file))
		default:
			replacing = append(replacing, m.Cache.Path(t.file))
		}
	}
	return replacing, beside, nil
}

// installCommands returns the shell commands that install files with dnf.
func (m manager) installCommands(ctx context.Context, files []string, removable []packages.Package) (string, error) {
	install := slices.Concat([]string{"install"}, files, offline, m.withoutAdditions(ctx))
	if len(removable) > 0 {
		install = append(install, "--allowerasing")
		s, err := m.simulate(ctx, install...)
		if err != nil {
			return "", err
		}
		if others := slices.DeleteFunc(s.remove, func(p packages.Package) bool { return slices.Contains(removable, p) }); len(others) > 0 {
			return "", fmt.Errorf("the revert would remove %s", names(others))
		}
	}
	// A dnf that exits by itself has finished or not begun (200 means locked). One that is killed leaves the script.
	return quote(slices.Concat([]string{"dnf", "--assumeyes"}, install, common, m.dialect().strict)) +
		"\nstatus=$?\n[ $status -gt 128 ] && [ $status -ne 200 ] && exit $status\n", nil
}

// repairCommands returns the shell commands that write the files again with rpm.
func repairCommands(replacing, beside []string, options ...string) (commands string) {
	for i, files := range [][]string{replacing, beside} {
		if len(files) > 0 { // Prepare resolved the dependencies, and they are broken until both commands have run
			commands += quote(slices.Concat([]string{"rpm", []string{"--upgrade", "--install"}[i], "--replacepkgs", "--replacefiles", "--oldpackage", "--nodeps"}, options, files)) + "|| exit\n"
		}
	}
	return commands
}

// transact runs commands as a script that syncs and deletes itself, because the agent may be restarted by its own update.
// It returns their output. The caller must check the result, because a failed removal scriptlet is no error.
func (m manager) transact(ctx context.Context, commands string) (string, error) {
	script := "exec 2>&1\nstatus=0\n" + commands + `sync -f "$0" ` + quote([]string{m.Path("usr")}) + "\nrm \"$0\"\nexit $status\n"
	if err := safefile.Replace(m.script(), []byte(script), 0o600); err != nil {
		return "", fmt.Errorf("record the transaction: %w", err)
	}
	out, err := m.Run(ctx, "sh", m.script())
	if m.passOverRemovalScripts(out) {
		return out, nil
	}
	if err == nil && scriptError().MatchString(out) { // dnf 4 exits with 0 after most
		return out, pkgmgr.Failed(m.failedScript(out), out)
	}
	return out, m.explain(out, err)
}

// script returns the path of the file that runs a transaction. It exists until the transaction has ended.
func (m manager) script() string { return m.Cache.Dir + ".running" }

func (m manager) interrupted() bool {
	_, err := os.Stat(m.script())
	return err == nil
}

func quote(args []string) (line string) {
	for _, arg := range args {
		line += "'" + strings.ReplaceAll(arg, "'", `'\''`) + "' "
	}
	return line
}
