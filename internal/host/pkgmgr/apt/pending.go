package apt

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Pending leaves out a phased update until it is offered to all machines, so that equal hosts have
// equal lists. No update is irreversible, because any installed package can be repacked.
func (m manager) Pending(ctx context.Context) (packages.List, error) {
	list := packages.List{Format: packages.Deb}
	host, err := m.installed(ctx)
	if err != nil {
		return list, err
	}
	if m, err = m.hiding(ctx, host, nil); err != nil {
		return list, err
	}
	u, err := m.fullUpgrade(ctx, host)
	if err != nil {
		return list, err
	}
	if len(u.all) == 0 {
		return list, m.checkLists(ctx)
	}
	if list.LeftOut, err = m.examine(ctx, host, u); err != nil {
		return list, err
	}
	pkgs := sorted(u.all)
	policies, err := m.policies(ctx, each(pkgs, idOf))
	if err != nil {
		return list, err
	}
	records, err := m.records(ctx, pkgs)
	if err != nil {
		return list, err
	}
	if pkgs, err = m.withoutPhased(ctx, host, u, policies, records); err != nil {
		return list, err
	}
	for _, p := range pkgs {
		id, r := idOf(p), records[exact(p)]
		update := packages.Update{Package: p, Source: cmp.Or(r.source, p.Name), SourceVersion: r.sourceVersion, Held: u.held[id], Security: u.all[id].security}
		if host.has(id) {
			update.Installed, update.SourceInstalled = host[id].Version, host[id].sourceVersion
			// A version from the main suite may supersede a security update that the host lacks.
			for version, v := range policies[id].versions {
				update.Security = update.Security || v.security && older(update.Installed, version) && !older(p.Version, version)
			}
		}
		list.Updates = append(list.Updates, update)
	}
	ordering.Sort(list.Updates, func(a, b packages.Update) int { return a.Compare(b.Package) })
	return list, nil
}

// checkLists returns pkgmgr.ErrNoLists unless apt has the list of at least one archive.
func (m manager) checkLists(ctx context.Context) error {
	out, err := m.indexTargets(ctx)
	if err == nil && !strings.Contains(out, "Filename: ") {
		return pkgmgr.ErrNoLists
	}
	return err
}

// upgrade is what a host is offered. Its maps are by id.
type upgrade struct {
	all map[string]step
	// held are the updates that only a hold keeps back.
	held map[string]bool
	// doubtful are the updates that apt keeps back, or installs only by removing a package.
	doubtful map[string]step
}

const excludePhased = "APT::Get::Never-Include-Phased-Updates=true"

func (m manager) fullUpgrade(ctx context.Context, host database) (upgrade, error) {
	u := upgrade{map[string]step{}, map[string]bool{}, map[string]step{}}
	full, err := m.widestUpgrade(ctx)
	if err != nil {
		return u, err
	}
	safe, unheld := full, full
	if len(full.remove) > 0 {
		if safe, err = m.simulate(ctx, "upgrade", "--with-new-pkgs", "-o", excludePhased); err != nil {
			return u, err
		}
	}
	if len(host.held()) > 0 {
		if unheld, err = m.widestUpgrade(ctx, "--ignore-hold"); err != nil {
			return u, err
		}
	}
	maps.Copy(u.all, unheld.install)
	maps.Copy(u.all, full.install)
	for id := range u.all {
		u.held[id] = full.install[id].Name == ""
	}
	kept, err := m.candidates(ctx, slices.DeleteFunc(slices.Concat(safe.kept, full.kept, full.remove), func(id string) bool { return u.all[id].Name != "" }))
	for _, p := range kept {
		u.all[idOf(p)], u.held[idOf(p)] = step{Package: p}, host[idOf(p)].held
	}
	// A pin above 1000 can ask for a downgrade, which is not an update.
	maps.DeleteFunc(u.all, func(id string, s step) bool { return host.has(id) && !older(host[id].Version, s.Version) })
	for id, s := range u.all {
		if host.has(id) && safe.install[id].Name == "" {
			u.doubtful[id] = s
		}
	}
	return u, err
}

// widestUpgrade simulates a full upgrade. If apt finds no solution, as when a mirror has only a part of
// an update that an essential package needs, it simulates one that keeps such updates back.
func (m manager) widestUpgrade(ctx context.Context, options ...string) (simulation, error) {
	options = append([]string{"-o", excludePhased}, options...)
	s, err := m.simulate(ctx, append([]string{"dist-upgrade"}, options...)...)
	if resolverError().MatchString(pkgmgr.OutputOf(err)) {
		return m.simulate(ctx, append([]string{"upgrade", "--with-new-pkgs"}, options...)...)
	}
	return s, err
}

// candidates returns the versions that apt prefers for some packages, except those that are being phased in.
func (m manager) candidates(ctx context.Context, ids []string) ([]packages.Package, error) {
	policies, err := m.policies(ctx, ids)
	if err != nil {
		return nil, err
	}
	var pkgs []packages.Package
	for id, p := range policies {
		if name, arch, _ := strings.Cut(id, ":"); p.versions[p.candidate].archived {
			pkgs = append(pkgs, packages.Package{Name: name, Arch: cmp.Or(arch, "all"), Version: p.candidate})
		}
	}
	records, err := m.records(ctx, pkgs)
	pkgs = nil
	for _, r := range records {
		if !r.phased {
			pkgs = append(pkgs, r.Package)
		}
	}
	return pkgs, err
}

// maxExamined limits the sources that examine simulates, since each takes apt about a second.
const maxExamined = 20

// examine returns the doubtful updates that cannot be installed. It adds the dependencies of the others to u.all.
func (m manager) examine(ctx context.Context, host database, u upgrade) (left []packages.LeftOut, err error) {
	var free []packages.Package
	for _, p := range sorted(u.doubtful) {
		if host[idOf(p)].held {
			left = pkgmgr.Leave(left, reason.PackageHeld, heldDetail(host, idOf(p)), p)
		} else {
			free = append(free, p)
		}
	}
	for i, group := range pkgmgr.BySource(free, func(p packages.Package) string { return host[idOf(p)].source }) {
		if i >= maxExamined {
			left = pkgmgr.Leave(left, reason.PackageUnresolved, `"apt upgrade" keeps it back`, group...)
			continue
		}
		s, err := m.tryInstall(ctx, host, group, "-o", excludePhased)
		if err == nil {
			err = s.keepsAll()
		}
		if refusal, ok := errors.AsType[*pkgmgr.Refusal](err); ok {
			left = pkgmgr.Leave(left, refusal.Code, refusal.Detail, group...)
			continue
		} else if err != nil {
			return nil, err
		}
		for id, step := range s.install {
			if !host.has(id) {
				u.all[id] = step
			}
		}
	}
	return left, nil
}
