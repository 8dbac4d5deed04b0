package apt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// fetch puts the new and the current versions into the cache, and returns the part for which that worked.
func (p *preparation) fetch(ctx context.Context, t pkgmgr.Transaction) (pkgmgr.Transaction, error) {
	var pkgs, old []packages.Package
	for _, c := range t.Changes {
		pkgs = append(pkgs, c.Package)
	}
	failed := map[packages.Package]error{}
	if err := p.download(ctx, pkgs, failed); err != nil {
		return t, err
	}
	for _, c := range t.Changes {
		if installed := p.host[idOf(c.Package)].Package; failed[c.Package] == nil && c.Old != "" && p.archived(installed) {
			old = append(old, installed)
		}
	}
	if err := p.download(ctx, old, map[packages.Package]error{}); err != nil { // what is still missing is repacked
		return t, err
	}
	var unsaved []packages.Package
	for _, c := range t.Changes {
		if installed := p.host[idOf(c.Package)].Package; failed[c.Package] == nil && c.Old != "" && !p.Cache.Has(deb(installed)) {
			unsaved = append(unsaved, installed)
		}
	}
	listings := p.listingsOf(ctx, unsaved)
	installed := p.host.index()
	for i, c := range t.Changes {
		if failed[c.Package] == nil && c.Old != "" {
			t.Changes[i].OldFile, failed[c.Package] = p.save(ctx, p.host[idOf(c.Package)].Package, listings)
		}
		if failed[c.Package] == nil {
			t.Changes[i].Overwrites, failed[c.Package] = p.saveOverwritten(ctx, c, installed, pkgs)
		}
	}
	if ctx.Err() != nil {
		return t, ctx.Err()
	}
	return t.Reduce(p.wanted, func(part pkgmgr.Transaction) error {
		for _, c := range part.Changes {
			if err := failed[c.Package]; err != nil {
				return pkgmgr.Refuse(reason.PackageNotFetched, "%v", err)
			}
		}
		return nil
	})
}

// save returns the name of an installed version's file in the cache. It repacks the package if there is none.
// listings are any that listingsOf has returned.
func (m manager) save(ctx context.Context, old packages.Package, listings map[string]string) (string, error) {
	if m.Cache.Has(deb(old)) {
		return deb(old), nil
	}
	name := pkgmgr.FileName(old, ".repacked.deb")
	if err := m.Cache.Put(name, func(f *os.File) error { return m.repack(ctx, f, old, listings) }); err != nil {
		return "", fmt.Errorf("cannot save %s %s for a revert: %w", idOf(old), old.Version, err)
	}
	return name, nil
}

// saveOverwritten saves the packages that are not being changed, but lose files to a change.
func (p *preparation) saveOverwritten(ctx context.Context, c pkgmgr.Change, installed index, changed []packages.Package) (saved []pkgmgr.Saved, err error) {
	r := p.records[exact(c.Package)]
	others := slices.DeleteFunc(installed.hit(r.control, r.replaces), func(q packages.Package) bool {
		return slices.Contains(changed, p.offered[idOf(q)])
	})
	if len(others) == 0 {
		return nil, nil
	}
	shipped, err := p.shipped(ctx, c.File)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(others, packages.Package.Compare)
	for _, q := range slices.Compact(others) {
		owned, err := p.owned(ctx, q)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(shipped, func(path string) bool { return owned[path] }) {
			file, err := p.save(ctx, q, nil)
			if err != nil {
				return nil, err
			}
			saved = append(saved, pkgmgr.Saved{Package: q, File: file})
		}
	}
	return saved, nil
}

// deb returns the name of a package's file, in afloat's cache as in apt's.
func deb(p packages.Package) string { return pkgmgr.FileName(p, ".deb") }

// adopt copies an installed version from apt's own cache, where apt puts only files that it has
// verified. The file must be complete and have the checksums that dpkg recorded.
func (m manager) adopt(ctx context.Context, p packages.Package) {
	path := m.Path("var/cache/apt/archives/" + deb(p))
	if _, err := os.Stat(path); err != nil {
		return
	}
	files, errFiles := m.controlFiles(p)
	want, errWant := safefile.Bytes(files["md5sums"], maxControlFile)
	got, errGot := m.Ask(ctx, "dpkg-deb", "--info", path, "md5sums")
	_, errData := m.Ask(ctx, "dpkg-deb", "--contents", path)
	if errors.Join(errFiles, errWant, errGot, errData) == nil && got == string(want) {
		_ = m.Cache.Import(deb(p), path, "") // otherwise it is downloaded or repacked
	}
}

// staging is where apt downloads to. It does so as the user _apt, who cannot reach afloat's cache.
const staging = "var/cache/apt/afloat"

// download has apt fetch and verify the packages that the cache lacks. It records in failed why one
// is still missing. It uses half of the remaining time, so that a stalled archive leaves some for the rest.
func (p *preparation) download(ctx context.Context, pkgs []packages.Package, failed map[packages.Package]error) error {
	pkgs = slices.DeleteFunc(slices.Clone(pkgs), func(q packages.Package) bool { return p.Cache.Has(deb(q)) })
	if len(pkgs) == 0 {
		return nil
	}
	dir := p.Path(staging)
	if _, err := p.Run(ctx, "install", "-d", "-m", "700", "-o", "_apt", dir); err != nil {
		return fmt.Errorf("create %s: %w", dir, err)
	}
	defer func() { _, _ = p.Run(context.WithoutCancel(ctx), "rm", "-rf", dir) }() // the next download tries again
	limited := ctx
	if deadline, ok := ctx.Deadline(); ok {
		var cancel func()
		limited, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	p.downloadTo(limited, dir, pkgs, failed)
	return ctx.Err()
}

var fetchError = lazy.Regexp(`(?m)^E: (Failed to fetch (\S+).*)`)

func (p *preparation) downloadTo(ctx context.Context, dir string, pkgs []packages.Package, failed map[packages.Package]error) {
	_, err := p.apt(ctx, "env", append([]string{"--chdir=" + dir, "apt-get", "download"}, each(pkgs, exact)...)...)
	causes := map[string]error{} // by package name
	for _, match := range fetchError().FindAllStringSubmatch(pkgmgr.OutputOf(err), -1) {
		name, _, _ := strings.Cut(filepath.Base(strings.ReplaceAll(match[2], "%2b", "+")), "_")
		causes[name] = errors.New(match[1])
	}
	// apt does not start if it objects to one package, such as an unsigned one.
	if err != nil && len(causes) == 0 && len(pkgs) > 1 && ctx.Err() == nil {
		p.downloadTo(ctx, dir, pkgs[:len(pkgs)/2], failed)
		p.downloadTo(ctx, dir, pkgs[len(pkgs)/2:], failed)
		return
	}
	for _, q := range pkgs {
		// After a failure, only the checksum tells which files are complete.
		problem, sum := err, p.records[exact(q)].sha256
		if err == nil || sum != "" && (len(causes) > 0 || ctx.Err() != nil) {
			problem = p.Cache.Import(deb(q), filepath.Join(dir, deb(q)), sum)
		}
		if problem != nil {
			failed[q] = fmt.Errorf("cannot download %s: %w", idOf(q), cmp.Or(causes[q.Name], err, problem))
		}
	}
}
