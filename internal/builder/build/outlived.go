package build

import (
	"path"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/builder/elfdiff"
	"github.com/afloat-project/afloat/internal/builder/lifetime"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// sizes are the functions that are refused for how much they allocate, and the sources of which only
// passing buffers have another size.
type sizes struct{ refused, passing map[string]bool }

// refuseOutlived refuses changes of what functions leave behind: one version of the code meets
// it as the other made it. What it knows of how much they allocate need not be asked of machine code.
func (b *builder) refuseOutlived(files []lifetime.File) (known sizes, err error) {
	if files, err = b.withUsers(files); err != nil {
		return sizes{}, err
	}
	config, err := b.Kit.Options()
	if err != nil {
		return sizes{}, err
	}
	for i, f := range files {
		files[i].Before, files[i].After = configured(f.Before, config), configured(f.After, config)
	}
	sources := lifetime.Read(files)
	b.sources = sources
	found, passing := b.lasting()
	known = sizes{refused: map[string]bool{}, passing: passing}
	for _, f := range found {
		users := b.builtFrom(f.File)
		if waived(users, elfdiff.IgnoreFunction, f.Function) {
			continue
		}
		known.refused[f.Function] = known.refused[f.Function] || f.Size && len(users) > 0
		cause := reason.StateMismatch
		if f.Size {
			cause = reason.AllocationChanged
		}
		refuseUnlessWaived(users, f.Function, elfdiff.Refusal{Class: elfdiff.ClassType, Cause: cause, Symbol: f.Function, Source: f.File, Why: f.Why,
			Hint: f.Hint + ", add AFLOAT_FORCE_TYPE(" + f.Function + ", \"reason\")"})
	}
	return known, nil
}

// lasting finds what outlives a switch. What one diff begins, the same one ends: what only the
// functions of several diffs show together is left to a person, as they may have nothing to do with each other.
func (b *builder) lasting() (found []lifetime.Finding, passing map[string]bool) {
	whole, passing := lifetime.Compare(b.sources)
	if len(b.Patches) == 1 {
		b.doubts = lifetime.Doubts(b.sources)
		return whole, passing
	}
	type place struct{ file, function string }
	seen, diffs := map[place]bool{}, map[string][]string{}
	for _, path := range b.sources.Paths() {
		if diffs[path] = b.applied.By[path]; len(diffs[path]) == 0 {
			diffs[path] = b.diffsOf(path) // a touched header changes it
		}
	}
	for _, in := range b.Patches {
		of := b.sources.Of(func(path string) bool { return slices.Contains(diffs[path], in.Name) })
		own, _ := lifetime.Compare(of)
		for _, f := range own {
			if !slices.Contains(found, f) {
				found = append(found, f)
			}
			seen[place{f.File, f.Function}] = true
		}
		for _, d := range lifetime.Doubts(of) {
			if !slices.Contains(b.doubts, d) {
				b.doubts = append(b.doubts, d)
			}
		}
	}
	for _, f := range whole {
		if !seen[place{f.File, f.Function}] {
			b.doubts = append(b.doubts, lifetime.Doubt{File: f.File, Function: f.Function, Why: f.Why + " (caused by another diff in this build)"})
		}
	}
	for _, d := range lifetime.Protocols(b.sources) { // one diff may change a writer, and another its reader
		if !slices.ContainsFunc(b.doubts, d.SamePlace) {
			b.doubts = append(b.doubts, d)
		}
	}
	return found, passing
}

// stored are the risks of what only a person can decide: whether what the old code has left behind fits the new.
func (b *builder) stored() []bundle.Risk {
	var out []bundle.Risk
	for _, d := range b.doubts {
		users := b.builtFrom(d.File)
		if len(users) == 0 || waived(users, elfdiff.ForceType, d.Function) {
			continue
		}
		out = append(out, bundle.Risk{Kind: bundle.RiskStored, Function: users[0].pair.Unit.Target() + ":" + d.Function, Why: d.Why})
	}
	for _, p := range b.parts {
		for _, x := range p.diff.Renames {
			r := bundle.Risk{Kind: bundle.RiskStored, Function: p.pair.Unit.Target() + ":" + x.Type,
				Why: "the patch renames " + strings.Join(x.Members, ", ") + "; existing objects keep their values, so the meaning must not change"}
			if !slices.Contains(out, r) {
				out = append(out, r)
			}
		}
		for _, v := range p.diff.Data {
			if p.pair.Unit.Module != "" && !v.Copy && !strings.HasPrefix(v.Section, ".rodata") {
				out = append(out, bundle.Risk{Kind: bundle.RiskStored, Function: p.pair.Unit.Target() + ":" + v.Name,
					Why: "the new variable lives in the live patch, so it keeps its value when the patched module is reloaded"})
			}
		}
	}
	return out
}

// withUsers adds the sources that only a touched header changes.
func (b *builder) withUsers(files []lifetime.File) ([]lifetime.File, error) {
	if !slices.ContainsFunc(files, func(f lifetime.File) bool { return path.Ext(f.Path) == ".h" }) {
		return files, nil
	}
	for _, p := range b.parts {
		source := path.Clean(p.pair.Unit.Source)
		if _, touched := b.applied.Files[source]; touched || len(p.diff.Chunks) == 0 {
			continue
		}
		text, err := b.patchedText(source)
		if err != nil {
			return nil, err
		}
		files = append(files, lifetime.File{Path: source, Before: text, After: text})
	}
	return files, nil
}

// waived says that one of the parts sets something aside.
func waived(parts []*part, kind elfdiff.WaiverKind, name string) bool {
	found := false
	for _, p := range parts {
		found = p.diff.Waived(kind, name) || found
	}
	return found
}
