package dnf

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// difference is a line of "rpm --verify".
type difference struct {
	tests string // "missing", or a letter for each failed test
	path  string
}

// content reports whether the file is missing, or has another size, digest or link target.
func (d difference) content() bool {
	return d.tests == "missing" || strings.ContainsAny(d.tests, "S5L")
}

var differenceLine = lazy.Regexp(`(?m)^(missing|[.?A-Z5]{9}) +([a-z] )?(/.*)$`)

// verify returns how the files of installed packages differ from them, except for configuration and generated files.
func (m manager) verify(ctx context.Context, pkgs []packages.Package, options ...string) (all []difference, err error) {
	if len(pkgs) == 0 {
		return nil, nil
	}
	out, err := m.Run(ctx, "rpm", slices.Concat([]string{"--verify", "--nodeps", "--noscripts"}, options, nevras(pkgs))...)
	lines := differenceLine().FindAllStringSubmatch(out, -1)
	if err != nil && (len(lines) == 0 || ctx.Err() != nil) { // any difference makes rpm fail
		return nil, fmt.Errorf("verify the installed files: %w", m.explain(out, err))
	}
	for _, f := range lines {
		if f[2] != "c " && f[2] != "g " {
			all = append(all, difference{f[1], f[3]})
		}
	}
	return all, nil
}

// maxDiffered limits Transaction.Differed.
const maxDiffered = 10000

// differedBefore returns the files of the versions to be replaced that already differ, for example because a scriptlet rewrites them.
func (m manager) differedBefore(ctx context.Context, changes []pkgmgr.Change) (paths []string, err error) {
	var olds []packages.Package
	for _, c := range changes {
		if c.OldFile != "" {
			olds = append(olds, oldOf(c))
		}
	}
	// Reading the files is slow, and only needed if one has been written without changing its size.
	all, err := m.verify(ctx, olds, "--nofiledigest")
	if slices.ContainsFunc(all, func(d difference) bool { return !d.content() && strings.Contains(d.tests, "T") }) {
		all, err = m.verify(ctx, olds)
	}
	for _, d := range all {
		if d.content() && len(paths) < maxDiffered {
			paths = append(paths, d.path)
		}
	}
	return paths, err
}

// damaged returns the files of restored packages that differ now and did not before the transaction.
func (m manager) damaged(ctx context.Context, t pkgmgr.Transaction, pkgs ...packages.Package) (paths []string, err error) {
	all, err := m.verify(ctx, pkgs)
	for _, d := range all {
		// Earlier releases stored neither units nor the modified files.
		if (d.tests == "missing" || d.content() && len(t.Units) > 0) && !slices.Contains(t.Differed, d.path) {
			paths = append(paths, d.path)
		}
	}
	return paths, err
}

// restoreFiles checks the files of the restored versions, and installs those that lack one again.
// The scriptlets of a departing version run last, and may delete or change files of the old one.
func (m manager) restoreFiles(ctx context.Context, t pkgmgr.Transaction, targets []target) error {
	var restored []packages.Package
	for _, target := range targets {
		restored = append(restored, target.Package)
	}
	paths, err := m.damaged(ctx, t, restored...)
	if err != nil || len(paths) == 0 {
		return err
	}
	var files []string
	for _, target := range targets {
		if own, err := m.damaged(ctx, t, target.Package); err != nil {
			return err
		} else if len(own) > 0 {
			files = append(files, m.Cache.Path(target.file))
		}
	}
	out, err := m.transact(ctx, repairCommands(files, nil))
	if err != nil {
		return err
	}
	if paths, err = m.damaged(ctx, t, restored...); len(paths) > 0 {
		return pkgmgr.Failed(fmt.Errorf("the revert did not restore %s", humanize.List(paths, 3, len(paths))), out)
	}
	return err
}
