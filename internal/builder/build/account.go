package build

import (
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
	"github.com/afloat-project/afloat/internal/builder/klpmod"
	"github.com/afloat-project/afloat/internal/builder/ledger"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// ClassLost: a difference that the builder cannot account for.
const ClassLost elfdiff.Class = "lost"

// maxLedger bounds the differences that a manifest lists: hundreds of files have fewer.
const maxLedger = 10000

// unchanged says that the patches change nothing, where that is so, and which files were left out.
func (b *builder) unchanged() error {
	if _, err := b.account(&ledger.Linked{}, nil); err != nil {
		return err
	}
	for _, p := range b.all {
		for _, w := range p.diff.Waivers {
			b.leftOut = append(b.leftOut, fmt.Sprintf("the change to %s is waived (%s:%d)", w.Of, p.pair.Unit.Source, w.Line))
		}
	}
	if len(b.leftOut) == 0 {
		return ErrUnchanged
	}
	return fmt.Errorf("%w: %s", ErrUnchanged, strings.Join(b.leftOut, "; "))
}

// account lists what became of every difference between the objects, and refuses
// the build where nothing explains one.
func (b *builder) account(linked *ledger.Linked, functions []klpmod.Function) ([]bundle.Difference, error) {
	var objects []ledger.Object
	for _, p := range b.all {
		objects = append(objects, ledger.Object{Path: p.pair.Unit.Object, Target: p.pair.Unit.Target(),
			Before: p.diff.Original, After: p.patched, Diff: p.diff})
	}
	var replaced []ledger.Replacement
	for _, f := range functions {
		replaced = append(replaced, ledger.Replacement{Target: f.Object, Name: f.Name})
	}
	entries := ledger.Account(objects, linked, replaced)
	if lost := ledger.Unexplained(entries); len(lost) > 0 {
		return nil, &elfdiff.RefusedError{Refusals: lostRefusals(lost)}
	}
	entries = append(entries, b.files(entries)...)
	off, err := b.switchedOff()
	if err != nil {
		return nil, err
	}
	entries = append(entries, off...)
	if len(entries) > maxLedger {
		return nil, fmt.Errorf("the patch has too many differences for one bundle (%d, limit: %d); split it", len(entries), maxLedger)
	}
	out := make([]bundle.Difference, len(entries))
	for i, e := range entries {
		out[i] = bundle.Difference{Object: e.Object, Kind: string(e.Kind), Name: e.Name, Fate: string(e.Fate), Why: e.Why}
	}
	b.trace(out)
	return append(out, b.oldExports()...), nil
}

// trace says of each difference by which diffs it came, and of a function that is replaced although no
// diff touches its text, why that is.
func (b *builder) trace(differences []bundle.Difference) {
	diffs := map[string][]string{}
	for _, p := range b.all {
		if len(b.Patches) > 1 {
			diffs[p.pair.Unit.Object] = b.diffsOf(p.pair.Unit.Source)
		}
	}
	for i := range differences {
		d := &differences[i]
		d.Diffs = diffs[d.Object]
		name, _, _ := strings.Cut(d.Name, ".")
		if d.Kind == string(ledger.Function) && d.Fate == string(ledger.Replaced) && d.Why == "" && !b.sources.Rewritten(name) {
			d.Why = "source unchanged, but it inlines or uses something that changed"
		}
	}
}

// files accounts for the touched files that no difference of an object stands for.
func (b *builder) files(entries []ledger.Entry) []ledger.Entry {
	objects := map[string][]string{} // by source
	for _, p := range b.all {
		objects[p.pair.Unit.Source] = append(objects[p.pair.Unit.Source], p.pair.Unit.Object)
	}
	ignored := b.applied.Sort().Ignored
	var out []ledger.Entry
	for _, path := range b.applied.Paths() {
		e := ledger.Entry{Object: path, Kind: ledger.File, Fate: ledger.Left, Why: "compared as part of the files that include it"}
		switch of := objects[path]; {
		case slices.ContainsFunc(entries, func(e ledger.Entry) bool { return slices.Contains(of, e.Object) }):
			continue
		case len(of) > 0:
			e.Why = "the compiled objects are unchanged"
		case b.reach != nil && slices.Contains(b.reach.Unbuilt, path):
			e.Why = "not built for this kernel"
		case slices.Contains(ignored, path):
			e.Why = "not part of the running kernel"
		}
		out = append(out, e)
	}
	return out
}

func lostRefusals(lost []ledger.Entry) []elfdiff.Refusal {
	var out []elfdiff.Refusal
	for _, e := range lost {
		out = append(out, elfdiff.Refusal{Class: ClassLost, Symbol: e.Name, Source: e.Object, Why: e.Why,
			Hint: "this is a bug in afloat: report it with the diff, and drop this change to build the rest"})
	}
	return out
}
