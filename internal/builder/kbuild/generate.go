package kbuild

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/builder/kit"
)

// withGenerated runs a command on a unit's source. Where that lacks a file which the
// kernel's build generates for some folders only, make is asked for the original
// object: that brings the file, for every later build too. tree is the patched tree
// that the command runs in, "" for the kit's own.
func (b *Builder) withGenerated(ctx context.Context, u Unit, tree string, try func() error) error {
	err := try()
	if !lacksFile(err) {
		return err
	}
	unlock, lerr := lockSource(ctx, b.Kit)
	if lerr != nil {
		return fmt.Errorf("%w; generate missing files: %w", err, lerr)
	}
	defer unlock()
	// Another unit, or another build, may have brought the file meanwhile.
	for _, bring := range []func() error{func() error { return nil }, func() error { return b.generate(ctx, u) }} {
		if gerr := bring(); gerr != nil {
			return fmt.Errorf("%w; generate missing files: %w", err, gerr)
		}
		if tree != "" {
			if err := linkNew(tree, b.Kit.Source(), append(searched(u), path.Dir(u.Source))); err != nil {
				return err
			}
		}
		if err = try(); !lacksFile(err) {
			return err
		}
	}
	return err
}

// lacksFile says that a compiler missed a source or a header.
func lacksFile(err error) bool {
	e, ok := errors.AsType[*CompileError](err)
	return ok && strings.Contains(e.Output, "No such file or directory") &&
		(strings.Contains(e.Output, "fatal error:") || strings.Contains(e.Output, "error: "+e.Source))
}

// lockSource lets one build at a time run make in the kit's tree.
func lockSource(ctx context.Context, k *kit.Kit) (func(), error) {
	if k.Shared() {
		return nil, fmt.Errorf("the shared kit in %s is %w; ask its administrator to build a patch for the same file once, which generates them", k.Dir, kit.ErrReadOnly)
	}
	return kit.Lock(ctx, filepath.Join(k.Cache(), "make.lock"))
}

// generate lets make build original objects in the kit's tree, for the files that come with them.
func (b *Builder) generate(ctx context.Context, units ...Unit) error {
	argv := slices.Concat([]string{"make"}, kit.MakeArgs(b.Kit.Dir, b.Kit.Compiler, b.Kit.ID), []string{fmt.Sprintf("-j%d", b.Jobs())})
	for _, u := range units {
		argv = append(argv, path.Clean(u.Object))
	}
	return b.run(ctx, job{unit: units[0]}, argv)
}

// generateSources makes the sources that the kernel's build makes before it compiles them.
func (b *Builder) generateSources(ctx context.Context, x *Index) error {
	var missing []Unit
	for _, source := range x.Sources() {
		_, err := os.Stat(filepath.Join(b.Kit.Source(), source))
		if errors.Is(err, os.ErrNotExist) {
			missing = append(missing, x.units[source][0])
		} else if err != nil {
			return err
		}
	}
	if len(missing) == 0 {
		return nil
	}
	unlock, err := lockSource(ctx, b.Kit)
	if err != nil {
		return err
	}
	defer unlock()
	return b.generate(ctx, missing...)
}
