package apt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// undo skips the packages that another program has since removed or brought to a third version.
func (m manager) undo(ctx context.Context, t pkgmgr.Transaction) error {
	host, err := m.idle(ctx)
	if err != nil {
		return err
	}
	o, err := m.reverse(ctx, host, t)
	if err != nil || len(o.ids()) == 0 {
		return err
	}
	host, broken, err := m.applyUndo(ctx, host, o)
	if err != nil {
		return withOutput(err)
	}
	for i, old := range o.targets {
		o.targets[i].unconfigured = old.unconfigured || broken[idOf(old.Package)] != nil
	}
	if err := m.restoreFiles(ctx, host, o, t); err != nil {
		return withOutput(err)
	}
	m.Cache.Used(t, true)
	return m.stillBroken(ctx, broken)
}

// applyUndo is apply, but continues without the old versions that are unpacked and whose own script
// fails. It returns their errors by id.
func (m manager) applyUndo(ctx context.Context, host database, o operation) (database, map[string]error, error) {
	broken := map[string]error{}
	for {
		after, failed := m.apply(ctx, host, o)
		scripts := pkgmgr.FailedPackages(failed)
		if len(scripts) == 0 {
			return after, broken, failed
		}
		var err error
		if host, err = m.installed(ctx); err != nil {
			return nil, nil, failed
		}
		var rest []target
		for _, old := range o.targets {
			s := host[idOf(old.Package)]
			if slices.Contains(scripts, old.Name) && s.Version == old.Version && s.state == "half-configured" && !s.reinstall {
				broken[idOf(old.Package)] = failed
			} else {
				rest = append(rest, old)
			}
		}
		if len(rest) == len(o.targets) {
			return nil, nil, failed
		}
		o.targets = rest
	}
}

// stillBroken returns the error of Undo for those of applyUndo's packages that no later attempt has configured.
func (m manager) stillBroken(ctx context.Context, broken map[string]error) error {
	if len(broken) == 0 {
		return nil
	}
	host, err := m.installed(ctx)
	if err != nil {
		return err
	}
	ids := host.where(func(id string, s status) bool { return broken[id] != nil && !s.configured() })
	if len(ids) == 0 {
		return nil
	}
	var scripts []string
	for _, id := range ids {
		scripts = append(scripts, host[id].Name)
	}
	err = fmt.Errorf("the old version of %s is back, but cannot be configured either: %w", names(ids), broken[ids[0]])
	return pkgmgr.LeftUnconfigured(pkgmgr.ScriptsFailed(withOutput(err), scripts))
}

// reverse returns the operation that undoes a transaction.
func (m manager) reverse(ctx context.Context, host database, t pkgmgr.Transaction) (operation, error) {
	o := operation{undo: true}
	for _, c := range t.Changes {
		id := idOf(c.Package)
		switch s := host[id]; {
		case !host.has(id), s.Version != c.Version && s.Version != c.Old && !s.reinstall:
		case c.Old != "":
			o.targets = append(o.targets, target{packages.Package{Name: c.Name, Arch: c.Arch, Version: c.Old}, c.OldFile, c.Unconfigured})
		case !s.held:
			running, err := m.Running()
			if err != nil {
				return o, err
			}
			if strings.HasSuffix(c.Name, "-"+running) || c.Kernel() == running {
				continue
			}
			if o.remove = append(o.remove, id); s.reinstall { // dpkg removes only what is completely unpacked
				if err := m.dpkg(ctx, "--unpack", m.Cache.Path(c.File)); errors.Is(err, boot.ErrForNow) {
					return o, err
				}
			}
		}
		for _, old := range c.Overwrites {
			if id := idOf(old.Package); host.has(id) && host[id].Version == old.Version && !slices.Contains(o.ids(), id) {
				o.targets = append(o.targets, target{Package: old.Package, file: old.File})
			}
		}
	}
	return o, nil
}

// undoArguments returns apt's further arguments for an undo. They remove the added packages that
// nothing else needs by now, and no others.
func (m manager) undoArguments(ctx context.Context, files, added []string, stuck bool) ([]string, error) {
	base := []string{"--allow-downgrades"}
	if stuck { // apt checks the dependencies; dpkg would also insist that they are configured
		base = append(base, "-o", "Dpkg::Options::=--force-depends")
	}
	if len(added) == 0 {
		return append(base, "--no-remove"), nil
	}
	all := slices.Clone(base)
	for _, id := range added {
		all = append(all, id+"-")
	}
	var err error
	for _, args := range [][]string{all, base} {
		var s simulation
		if s, err = m.simulate(ctx, slices.Concat(offline, files, args)...); err != nil {
			continue
		}
		others := slices.DeleteFunc(s.remove, func(id string) bool { return slices.Contains(added, id) })
		if len(others) == 0 {
			return args, nil
		}
		err = fmt.Errorf("the revert would remove %s", names(others))
	}
	return nil, err
}

// restoreFiles checks the files of the old versions, and unpacks those versions again whose files are not back.
func (m manager) restoreFiles(ctx context.Context, host database, o operation, t pkgmgr.Transaction) error {
	for i, old := range o.targets { // an update may change the architecture to or from "all"
		o.targets[i].Package = host[idOf(old.Package)].Package
	}
	var successors []packages.Package
	for _, id := range o.remove {
		if host.has(id) {
			successors = append(successors, host[id].Package)
		}
	}
	bad, _, err := m.damaged(ctx, o.targets, successors, t.Differed)
	if err != nil || len(bad) == 0 {
		return err
	}
	stuck := o.others(host)
	unpack := []string{"--unpack"}
	for _, old := range bad {
		if !m.Cache.Has(old.file) {
			return fmt.Errorf("files of %s are missing or changed, and the package cache has no copy of version %s", idOf(old.Package), old.Version)
		}
		unpack = append(unpack, m.Cache.Path(old.file))
	}
	out, err := m.runDpkg(ctx, unpack)
	if err != nil {
		return explain(out, err)
	}
	if _, err := m.finish(ctx, o, stuck); err != nil {
		return err
	}
	differed := t.Differed
	if len(t.Units) == 0 { // earlier releases did not record what differed
		differed = []string{"/"}
	}
	bad, lost, err := m.damaged(ctx, bad, successors, differed)
	if err == nil && len(bad) > 0 {
		err = pkgmgr.Failed(fmt.Errorf("the revert did not restore %s of %s", names(lost), idOf(bad[0].Package)), out)
	}
	return err
}

// Replaced implements pkgmgr.Inspector.
func (m manager) Replaced(ctx context.Context, t pkgmgr.Transaction) (replaced []packages.Package, _ error) {
	host, err := m.installed(ctx)
	if err != nil {
		return nil, err
	}
	for _, c := range t.Changes {
		if now := host[idOf(c.Package)].Version; host.has(idOf(c.Package)) && now != c.Version && now != c.Old {
			replaced = append(replaced, packages.Package{Name: c.Name, Arch: c.Arch, Version: now})
		}
	}
	return replaced, nil
}
