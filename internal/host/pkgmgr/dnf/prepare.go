package dnf

import (
	"cmp"
	"context"
	"slices"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func names(pkgs []packages.Package) string { return humanize.List(nevras(pkgs), 3, len(pkgs)) }

// preparation is the state of one call of Prepare.
type preparation struct {
	manager
	host      database
	available catalog
	offered   []packages.Package // what the transaction may install
	hidden    []string           // the options that exclude all other versions of these
	// replaces has the installed version that each resolved package replaces, if any.
	replaces map[packages.Package]packages.Package
	// unreachable has the repositories that did not answer, so that each costs only one timeout.
	unreachable map[string]error
}

func (m manager) Prepare(ctx context.Context, set *packages.Set) (t pkgmgr.Transaction, err error) {
	if err := set.Validate(); err != nil {
		return t, err
	}
	if err := m.AwaitUnlocked(ctx, 0, locks...); err != nil {
		return t, err
	}
	p := preparation{manager: m, offered: slices.Concat(set.Packages, set.Dependencies),
		replaces: map[packages.Package]packages.Package{}, unreachable: map[string]error{}}
	if p.host, err = m.installed(ctx); err != nil {
		return t, err
	}
	groups, left, err := p.choose(ctx, set.Packages)
	if err != nil {
		return t, err
	}
	defer p.removeDownloads()
	install, refused, err := pkgmgr.Largest(groups, func(wanted []packages.Package) ([]packages.Package, error) {
		install, err := p.resolve(ctx, wanted)
		if err != nil {
			return nil, err
		}
		return install, p.fillCache(ctx, install)
	})
	if err != nil {
		return t, err
	}
	t = p.transaction(install)
	for _, l := range slices.Concat(left, refused) { // a package that the host lacked may have become a dependency
		t.LeftOut = pkgmgr.Leave(t.LeftOut, l.Code, l.Detail, slices.DeleteFunc(l.Packages, func(q packages.Package) bool { return slices.Contains(install, q) })...)
	}
	needs, err := p.needs(ctx, t.Changes)
	if err != nil {
		return t, err
	}
	t.Divide(needs)
	if err := m.findImages(ctx, t.Changes); err != nil {
		return t, err
	}
	t.Differed, err = m.differedBefore(ctx, t.Changes)
	return t, err
}

// choose groups the packages that the host needs by source, smallest first, so that the most fit on the disk.
// It leaves out what can be decided without the solver.
func (p *preparation) choose(ctx context.Context, pkgs []packages.Package) (groups [][]packages.Package, left []packages.LeftOut, err error) {
	var wanted, absent []packages.Package
	for _, q := range pkgs {
		switch old, ok := p.host.newest(q); {
		case !ok:
			absent = append(absent, q)
		case older(old.Version, q.Version):
			wanted = append(wanted, q)
		default:
			left = pkgmgr.Leave(left, reason.PackageNotNeeded, "already up to date", q)
		}
	}
	if len(wanted)+len(absent) == 0 {
		return nil, left, nil
	}
	if p.available, err = p.manager.available(ctx, p.offered); err != nil {
		return nil, nil, err
	}
	for _, q := range absent {
		if obsoleted := p.host.obsoletedBy(p.available[q]); len(obsoleted) > 0 {
			left = pkgmgr.Leave(left, reason.PackageRemoves, "would remove "+names(obsoleted), q)
		} else {
			left = pkgmgr.Leave(left, reason.PackageNotNeeded, "not installed", q)
		}
	}
	if len(wanted) == 0 {
		return nil, left, nil
	}
	p.hidden = hideOthers(p.host, p.offered, p.available)
	candidates, err := p.candidates(ctx, p.hidden...)
	if err != nil {
		return nil, nil, err
	}
	for _, group := range pkgmgr.BySource(wanted, p.sourceName) {
		if i := slices.IndexFunc(group, func(q packages.Package) bool { return !p.available.has(q) }); i >= 0 {
			left = pkgmgr.Leave(left, reason.PackageNotOffered, nevra(group[i])+" is not in the host's repositories", group...)
		} else if i := slices.IndexFunc(group, func(q packages.Package) bool { return !slices.Contains(candidates, q) }); i >= 0 {
			left = pkgmgr.Leave(left, reason.PackageHeld, group[i].Name+" is excluded by the host (an exclude, a version lock or a repository's priority)", group...)
		} else {
			groups = append(groups, group)
			continue
		}
		p.offered = slices.DeleteFunc(p.offered, func(q packages.Package) bool { return slices.Contains(group, q) })
	}
	size := func(group []packages.Package) (bytes int64) {
		for _, q := range group {
			bytes += p.available[q].size
		}
		return bytes
	}
	ordering.Sort(groups, func(a, b []packages.Package) int { return cmp.Compare(size(a), size(b)) })
	return groups, left, nil
}

// sourceName returns the source of a package. For a version that is not offered, it is that of the installed one.
func (p *preparation) sourceName(q packages.Package) string {
	old, _ := p.host.newest(q)
	return cmp.Or(p.available[q].source.name, p.host.sources[old].name)
}

// hideOthers returns the options that exclude all other candidates, so that dnf takes the offered version of each dependency.
func hideOthers(host database, offered []packages.Package, available catalog) (options []string) {
	for p := range available {
		if old, ok := host.newest(p); (!ok || older(old.Version, p.Version)) && !slices.Contains(offered, p) &&
			slices.ContainsFunc(offered, func(q packages.Package) bool { return alike(p, q) }) {
			options = append(options, "--exclude="+nevra(p))
		}
	}
	return options
}

// resolve returns all that dnf would install for the wanted packages, or a Refusal if it goes beyond the offered ones.
func (p *preparation) resolve(ctx context.Context, wanted []packages.Package) ([]packages.Package, error) {
	if err := p.checkReachable(wanted); err != nil {
		return nil, err
	}
	s, err := p.simulate(ctx, slices.Concat([]string{"install"}, nevras(wanted), p.hidden, p.withoutAdditions(ctx))...)
	switch {
	case unresolvable(err):
		return nil, pkgmgr.Refuse(reason.PackageUnresolved, "%s", cmp.Or(causeOf(problemText().FindString(pkgmgr.OutputOf(err))), err.Error()))
	case err != nil:
		return nil, err
	case len(s.remove) > 0:
		return nil, pkgmgr.Refuse(reason.PackageRemoves, "would remove %s", names(s.remove))
	}
	for _, q := range wanted {
		if !slices.Contains(s.install, q) {
			return nil, pkgmgr.Refuse(reason.PackageUnresolved, "dnf would not install %s", nevra(q))
		}
	}
	for _, q := range s.install {
		if i := slices.IndexFunc(s.replace, func(old packages.Package) bool { return alike(old, q) }); i >= 0 {
			if p.replaces[q] = s.replace[i]; older(q.Version, s.replace[i].Version) {
				return nil, pkgmgr.Refuse(reason.PackageUnresolved, "would downgrade %s", nevra(s.replace[i]))
			}
		}
		if !slices.Contains(p.offered, q) {
			return nil, pkgmgr.Refuse(reason.PackageUnresolved, "needs %s, which is left out or not in the rollout's set", nevra(q))
		}
	}
	return s.install, nil
}

// transaction returns the changes that install resolved packages.
func (p *preparation) transaction(install []packages.Package) (t pkgmgr.Transaction) {
	for _, q := range install {
		// rpm deletes the old files only at the end of the transaction, so they free no space.
		c := pkgmgr.Change{Package: q, File: file(q), Source: p.available[q].source.name, Space: p.available[q].size}
		if old, ok := p.replaces[q]; ok {
			if c.Old = old.Version; p.available.has(old) || p.Cache.Has(file(old)) {
				c.OldFile = file(old)
			}
		}
		t.Changes, t.Space = append(t.Changes, c), t.Space+c.Space
	}
	return t
}
