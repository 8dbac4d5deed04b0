package build

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
	"github.com/afloat-project/afloat/internal/builder/lifetime"
	"github.com/afloat-project/afloat/internal/builder/opstable"
	"github.com/afloat-project/afloat/internal/builder/patch"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// refuseSuperseded refuses changes of functions that the earlier live patch has brought along and handed the
// address of out. The kernel redirects its own functions; those of a live patch it does not.
func (b *builder) refuseSuperseded() error {
	for _, earlier := range b.predecessors() {
		if err := b.refuseSupersededOf(earlier); err != nil {
			return err
		}
	}
	return nil
}

func (b *builder) refuseSupersededOf(on *Predecessor) error {
	var patches []*patch.Patch
	for _, s := range on.Manifest.Sources {
		p, err := patch.Parse(s.Name, []byte(s.Diff))
		if err != nil {
			return fmt.Errorf("read %s of %s: %w", s.Name, on.Manifest.Name, err)
		}
		patches = append(patches, p)
	}
	root, err := os.OpenRoot(b.Kit.Source())
	if err != nil {
		return fmt.Errorf("open source: %w", err)
	}
	defer root.Close()
	earlier, err := patch.Apply(root.ReadFile, patches...)
	if err != nil {
		return err
	}
	var files []lifetime.Succession
	for _, file := range earlier.Paths() {
		if filepath.Ext(file) != ".c" {
			continue
		}
		own, err := root.ReadFile(file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("compare with %s: %w", on.Manifest.Name, err)
		}
		files = append(files, lifetime.Succession{Path: file, Kernel: string(own), Earlier: string(earlier.Files[file]), Next: string(b.applied.Files[file])})
	}
	for _, f := range lifetime.Superseded(files) {
		file := opstable.File{Path: f.File, Text: earlier.Files[f.File]}
		if !on.onlyInSlots(f.Function, file) && !b.replacesAgain(on, f.Function, file) {
			b.refuseArmed(on, f)
		}
	}
	return nil
}

// replacesAgain reports whether both live patches use a new function only to replace one of the kernel's.
// The one place that names it then keeps its pointer to the kernel's function, which is redirected.
func (b *builder) replacesAgain(on *Predecessor, function string, file opstable.File) bool {
	return file.AddressUses(function) == 1 && slices.ContainsFunc(b.builtFrom(file.Path), func(p *part) bool {
		return slices.ContainsFunc(on.Manifest.Functions, func(old bundle.Function) bool {
			return old.Object == p.pair.Unit.Target() && p.diff.Renamed()[old.Name] == function
		})
	})
}

func (b *builder) refuseArmed(on *Predecessor, f lifetime.Armed) {
	users := b.builtFrom(f.File)
	if len(users) == 0 || waived(users, elfdiff.IgnoreFunction, f.Function) {
		return
	}
	what := "changes"
	if f.Gone {
		what = "removes"
	}
	users[0].diff.Refusals = append(users[0].diff.Refusals, elfdiff.Refusal{Class: elfdiff.ClassAddress, Symbol: f.Function, Source: f.File,
		Why: fmt.Sprintf("bundle %s added this function and stored a pointer to it, and the patch %s it: pending timers and work items would still run the old code", on.Manifest.Name, what),
		Hint: "keep the function unchanged, and patch a kernel function that it calls; if the timers and work items finish by themselves, or a callback updates the pointer, add " +
			"AFLOAT_IGNORE_FUNCTION(" + f.Function + ", \"reason\")"})
}
