package dnf

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Pending reports a new kernel as an update of the newest installed one, and a renamed package as an
// update of the one that it obsoletes.
func (m manager) Pending(ctx context.Context) (packages.List, error) {
	list := packages.List{Format: packages.RPM}
	host, err := m.installed(ctx)
	if err != nil {
		return list, err
	}
	u, err := m.upgrades(ctx)
	pkgs := slices.Concat(u.safe.install, u.free.install, u.unheld.install, u.unresolved)
	if err != nil || len(pkgs) == 0 {
		return list, m.checkLists(ctx, err)
	}
	ordering.Sort(pkgs, packages.Package.Compare)
	pkgs = slices.CompactFunc(pkgs, func(a, b packages.Package) bool { return a.Compare(b) == 0 })
	available, err := m.available(ctx, pkgs)
	if err != nil {
		return list, err
	}
	fixes, err := m.dialect().advisories(ctx, m)
	if err != nil {
		return list, err
	}
	free, stopped := map[string][]packages.Package{}, map[string]pkgmgr.Refusal{} // by source
	var renamed []packages.Package
	for _, p := range pkgs {
		old, installed := host.newest(p)
		if installed && !older(old.Version, p.Version) {
			continue
		}
		if obsoleted := u.free.obsoletes[p.Name]; !installed && len(obsoleted) > 0 {
			old, installed = obsoleted[0], true
		}
		code, detail := u.obstacle(p, old)
		from := available[p].source
		update := packages.Update{Package: p, Source: from.name, SourceVersion: from.versionFor(p), Held: code == reason.PackageHeld}
		if installed {
			update.Installed, update.SourceInstalled = old.Version, host.sources[old].versionFor(old)
			update.Irreversible = slices.Contains(u.safe.replace, old) && !available.has(old) && !m.Cache.Has(file(old))
			update.Advisories = resolved(fixes[p.Name], old, p)
			if update.Security = len(update.Advisories) > 0; !update.Security && old.Name != p.Name {
				renamed = append(renamed, p)
			}
			// The other binaries of a source stay out with this one, unless it is only held or renamed.
			if code == "" {
				free[from.name] = append(free[from.name], p)
			} else if list.LeftOut = pkgmgr.Leave(list.LeftOut, code, detail, p); !update.Held && old.Name == p.Name {
				stopped[from.name] = pkgmgr.Refusal{Code: code, Detail: detail}
			}
		}
		list.Updates = append(list.Updates, update)
	}
	for _, name := range slices.Sorted(maps.Keys(stopped)) {
		list.LeftOut = pkgmgr.Leave(list.LeftOut, stopped[name].Code, stopped[name].Detail, free[name]...)
	}
	return list, m.markSuccessors(ctx, list.Updates, renamed)
}

// markSuccessors sets Security on the renamed packages that have a security fix. dnf lists advisories
// only for installed names, so it is asked for the fixed packages instead.
func (m manager) markSuccessors(ctx context.Context, updates []packages.Update, renamed []packages.Package) error {
	if len(renamed) == 0 {
		return nil
	}
	fixed, err := m.available(ctx, renamed, "--security")
	for i, u := range updates {
		for p := range fixed {
			if slices.Contains(renamed, u.Package) && alike(p, u.Package) && !older(u.Version, p.Version) {
				updates[i].Security = true
			}
		}
	}
	return err
}

// resolved returns the advisories that an update from old to p resolves.
func resolved(fixes []fix, old, p packages.Package) (advisories []packages.Advisory) {
	for _, f := range fixes {
		known := slices.ContainsFunc(advisories, func(a packages.Advisory) bool { return a.ID == f.ID })
		if !known && alike(f.in, p) && older(old.Version, f.in.Version) && !older(p.Version, f.in.Version) {
			advisories = append(advisories, f.Advisory)
		}
	}
	return advisories
}

// upgrades is what a full upgrade would do, under several conditions.
type upgrades struct {
	free   simulation // with the host's excludes and version locks
	safe   simulation // also without the packages that obsolete others
	unheld simulation // without the excludes and locks
	// unresolved are the candidates that none of these installs, and problems is what dnf says about them.
	unresolved []packages.Package
	problems   string
}

func (m manager) upgrades(ctx context.Context) (u upgrades, err error) {
	upgrade := func(options ...string) (simulation, error) {
		return m.simulate(ctx, append([]string{"upgrade"}, options...)...)
	}
	if u.free, err = upgrade("--nobest"); err != nil {
		return u, err
	}
	if u.safe = u.free; len(u.free.obsoletes) > 0 {
		successors := slices.Sorted(maps.Keys(u.free.obsoletes))
		if u.safe, err = upgrade("--nobest", "--exclude="+strings.Join(successors, ",")); err != nil {
			return u, err
		}
	}
	unlocked := m.dialect().unlocked
	if u.unheld, err = upgrade(append(unlocked, "--best")...); !unresolvable(err) {
		return u, err
	}
	u.problems = pkgmgr.OutputOf(err)
	if u.unheld, err = upgrade(append(unlocked, "--nobest")...); err != nil {
		return u, err
	}
	u.unresolved, err = m.candidates(ctx)
	return u, err
}

// obstacle returns why afloat cannot update old to p, or no code if it can.
func (u upgrades) obstacle(p, old packages.Package) (reason.Code, string) {
	switch {
	case slices.Contains(u.safe.install, p) && len(u.safe.obsoletes[p.Name]) == 0:
		return "", ""
	case len(u.free.obsoletes[p.Name])+len(u.safe.obsoletes[p.Name]) > 0:
		return reason.PackageRemoves, "would remove " + names(slices.Concat(u.free.obsoletes[p.Name], u.safe.obsoletes[p.Name]))
	case slices.Contains(u.free.install, p):
		return reason.PackageRemoves, "needs a package that replaces " + names(u.free.remove)
	case slices.Contains(u.unheld.install, p):
		return reason.PackageHeld, "excluded by the host (an exclude or a version lock)"
	}
	for _, problem := range problemText().FindAllString(u.problems, -1) {
		if strings.Contains(problem, " "+nevra(p)) || strings.Contains(problem, " "+nevra(old)) {
			return reason.PackageUnresolved, causeOf(problem)
		}
	}
	return reason.PackageUnresolved, "dnf cannot resolve its dependencies"
}

var noCache = lazy.Regexp(`Cache-only enabled but`)

// checkLists returns ErrNoLists if no repository has metadata, and otherwise the error of the listing.
// dnf finds no updates then, unless it must not skip a repository.
func (m manager) checkLists(ctx context.Context, listing error) error {
	if listing != nil && !noCache().MatchString(pkgmgr.OutputOf(listing)) {
		return listing
	}
	out, err := m.dnf(ctx, slices.Concat(m.dialect().unlocked, []string{"repoquery", "--cacheonly", "--quiet", anyRepository, "--queryformat", "%{repoid}\n"})...)
	switch {
	case strings.TrimSpace(out) != "":
		return listing
	case err != nil && !noCache().MatchString(pkgmgr.OutputOf(err)):
		return err
	}
	return fmt.Errorf("%w: dnf has no metadata of any repository", pkgmgr.ErrNoLists)
}
