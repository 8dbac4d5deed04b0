package apt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// offline makes apt-get install local files, with no archives and without touching its binary caches.
// With --mark-auto, new packages become automatic and the others keep their marks.
var offline = []string{
	"install", "--yes", "--mark-auto", "-o", "Dir::Etc::SourceList=/dev/null", "-o", "Dir::Etc::SourceParts=/dev/null",
	"-o", "Dir::Cache::pkgcache=", "-o", "Dir::Cache::srcpkgcache=", "-o", "APT::Sandbox::User=root", "-o", keepConfiguration,
	"-o", "APT::Default-Release=", // apt refuses one that is in none of its sources
}

const keepConfiguration = "Dpkg::Options::=--force-confold"

// target is the version that Install or Undo brings a package to.
type target struct {
	packages.Package
	file string
	// unconfigured is set for an old version that was not configured before the update either.
	unconfigured bool
}

// operation is the work of one Install or Undo.
type operation struct {
	targets []target
	undo    bool
	// remove are the ids that an undo removes, unless something else needs them by now.
	remove []string
	// added are the ids that an installation brings as dependencies.
	added []string
}

// ids returns the packages that the operation changes.
func (o operation) ids() []string {
	ids := slices.Clone(o.remove)
	for _, t := range o.targets {
		ids = append(ids, idOf(t.Package))
	}
	return ids
}

// others returns the unfinished packages that the operation does not change.
func (o operation) others(host database) []string {
	own := o.ids()
	return slices.DeleteFunc(host.unfinished(), func(id string) bool { return slices.Contains(own, id) })
}

// idle returns dpkg's database once no other package manager runs.
func (m manager) idle(ctx context.Context) (database, error) {
	if err := m.AwaitUnlocked(ctx, m.LockWait, locks...); err != nil {
		return nil, err
	}
	return m.installed(ctx)
}

func (m manager) install(ctx context.Context, t pkgmgr.Transaction) error {
	host, err := m.idle(ctx)
	if err != nil {
		return err
	}
	var o operation
	begun := m.journaled()
	for _, c := range t.Changes {
		id, now := idOf(c.Package), ""
		if host.has(id) {
			now = host[id].Version
		}
		switch {
		case now != "" && older(c.Version, now):
			continue
		case now == c.Version, host[id].reinstall:
			begun = true
		}
		if now != c.Version && now != c.Old && (c.Old != "" || !host[id].reinstall) {
			return fmt.Errorf("%s was changed by another program after the update was prepared", id)
		}
		if o.targets = append(o.targets, target{Package: c.Package, file: c.File}); c.Old == "" {
			o.added = append(o.added, id)
		}
	}
	if !begun {
		if err := pkgmgr.CheckSpace(m.Needs(t)...); err != nil {
			return err
		}
	}
	_, err = m.apply(ctx, host, o)
	if err == nil && begun {
		err = m.markAdded(ctx, o)
	}
	if err == nil {
		m.Cache.Used(t, false)
	}
	return withOutput(err)
}

// markAdded saves the automatic marks of new packages, because apt may have ended before it did.
func (m manager) markAdded(ctx context.Context, o operation) error {
	if len(o.added) == 0 {
		return nil
	}
	_, err := m.apt(ctx, "apt-mark", append([]string{"auto"}, o.added...)...)
	return err
}

// apply brings packages to their targets from any state that an interrupted dpkg can leave, and
// returns the database afterwards. On a sound host, it runs apt-get once.
func (m manager) apply(ctx context.Context, host database, o operation) (database, error) {
	var files, unpack []string
	for _, t := range o.targets {
		id := idOf(t.Package)
		switch s := host[id]; {
		case host.has(id) && s.Version == t.Version && !s.reinstall:
			continue
		case s.held:
			return nil, onHold(id)
		case !m.Cache.Has(t.file):
			return nil, fmt.Errorf("the package cache has no copy of %s %s", id, t.Version)
		case s.reinstall:
			unpack = append(unpack, m.Cache.Path(t.file))
		default: // given only files, apt refuses to start while dependencies are broken
			files = append(files, m.Cache.Path(t.file), exact(t.Package))
		}
	}
	host, err := m.repair(ctx, host, o, unpack)
	if err != nil {
		return nil, err
	}
	stuck := o.others(host)
	if m, err = m.hiding(ctx, host, o.ids()); err != nil {
		return nil, err
	}
	args := []string{"--no-remove"}
	if o.undo {
		args, err = m.undoArguments(ctx, files, o.remove, len(stuck) > 0)
	} else {
		err = m.checkConfigurable(ctx, host, o.targets, stuck)
	}
	if err != nil {
		return nil, err
	}
	removes := slices.ContainsFunc(args, func(arg string) bool { return strings.HasSuffix(arg, "-") })
	if len(files) == 0 && !removes && len(host.unfinished()) == len(stuck) {
		return host, nil
	}
	out, failed := m.change(ctx, slices.Concat(offline, files, args)...)
	failed = ignoring(failed, stuck)
	if output := pkgmgr.OutputOf(failed); lateHookError().MatchString(output) && !dpkgError().MatchString(output) {
		if m.Log != nil { // dpkg's database decides below
			m.Log.Warn("a hook of apt has failed after dpkg", "err", lateHookError().FindString(output))
		}
		failed = m.markAdded(ctx, o)
	}
	if failed != nil && !slices.ContainsFunc(o.targets, func(t target) bool { return t.unconfigured }) {
		return nil, failed
	}
	if host, err = m.finish(ctx, o, stuck); err != nil {
		return nil, cmp.Or(failed, err)
	}
	for _, t := range o.targets {
		if s := host[idOf(t.Package)]; s.Version != t.Version || s.reinstall || !s.configured() && !t.unconfigured {
			return nil, cmp.Or(failed, pkgmgr.Failed(fmt.Errorf("apt did not install %s %s; see /var/log/apt/term.log", idOf(t.Package), t.Version), out))
		}
	}
	return host, nil
}

// repair lets apt start: it empties dpkg's journal and completes half-unpacked files. It then
// configures the packages that others left unfinished, as far as that works.
func (m manager) repair(ctx context.Context, host database, o operation, unpack []string) (database, error) {
	others := o.others(host)
	if len(unpack)+len(others) == 0 {
		return host, m.mergeJournal(ctx)
	}
	if len(unpack) > 0 {
		if err := m.dpkg(ctx, append([]string{"--auto-deconfigure", "--unpack"}, unpack...)...); err != nil {
			return nil, err
		}
	}
	if err := m.configure(ctx, others); errors.Is(err, boot.ErrForNow) {
		return nil, err
	}
	return m.installed(ctx)
}

// checkConfigurable returns a Refusal if a target depends on a package that cannot be configured.
// dpkg would unpack the target, and leave it unconfigured too.
func (m manager) checkConfigurable(ctx context.Context, host database, targets []target, stuck []string) error {
	if len(stuck) == 0 {
		return nil
	}
	x := host.index()
	var controls []control
	for _, t := range targets {
		if s := host[idOf(t.Package)]; s.Version == t.Version && s.configured() {
			continue
		}
		out, err := m.Ask(ctx, "dpkg-deb", "--field", m.Cache.Path(t.file))
		if err != nil {
			return fmt.Errorf("read %s: %w", t.file, err)
		}
		controls = append(controls, controlOf(fieldsOf(out)))
		x.add(controls[len(controls)-1])
	}
	usable := func(p packages.Package) bool { return !slices.Contains(stuck, idOf(p)) || host[idOf(p)].configured() }
	for _, c := range controls {
		for _, clause := range clauses(c.depends) {
			if found := x.satisfying(c, clause); len(found) > 0 && !slices.ContainsFunc(found, usable) {
				return pkgmgr.Refuse(reason.PackageUnresolved, `%s needs %s, which cannot be configured; run "dpkg --configure -a" on the host`, c.Name, idOf(found[0]))
			}
		}
	}
	return nil
}

// finish configures what apt left, such as pending triggers, and returns the database. Packages that
// were stuck before may stay so. They are tried again if they waited for a dependency, or after an
// undo, because the cause may be gone.
func (m manager) finish(ctx context.Context, o operation, stuck []string) (database, error) {
	host, err := m.installed(ctx)
	if err != nil {
		return nil, err
	}
	for _, t := range o.targets {
		if t.unconfigured {
			stuck = append(stuck, idOf(t.Package))
		}
	}
	isNew := func(id string) bool { return !slices.Contains(stuck, id) }
	ids := slices.DeleteFunc(host.unfinished(), func(id string) bool { return !o.undo && !isNew(id) && host[id].state != "unpacked" })
	if len(ids) == 0 {
		return host, nil
	}
	failed := m.configure(ctx, ids)
	if host, err = m.installed(ctx); err == nil && slices.ContainsFunc(host.unfinished(), isNew) {
		err = ignoring(failed, stuck)
	}
	return host, err
}

// configure configures the given packages, or runs their pending triggers. A failure does not stop the others.
func (m manager) configure(ctx context.Context, ids []string) error {
	if len(ids) == 0 {
		return nil
	}
	return m.dpkg(ctx, append([]string{"--abort-after=1000000", "--configure"}, ids...)...)
}

// journaled reports whether dpkg ended without merging its journal into the database.
func (m manager) journaled() bool {
	entries, _ := os.ReadDir(m.Path("var/lib/dpkg/updates")) // apt reports it if the directory is unreadable
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return strings.Trim(e.Name(), "0123456789") == "" })
}

// mergeJournal has dpkg rewrite its database without running a script: its input has no selections.
func (m manager) mergeJournal(ctx context.Context) error {
	if !m.journaled() {
		return nil
	}
	return m.dpkg(ctx, "--set-selections")
}
