package build

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
	"github.com/afloat-project/afloat/internal/builder/proof"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// privateCopy is a global function with a changed signature whose old version stays in use.
type privateCopy struct {
	elfdiff.Signature
	home     *part
	exported bool // by the running kernel
}

func (c privateCopy) owner() string { return c.home.pair.Unit.Target() }

func (c privateCopy) visibleIn(target string) bool { return c.exported || target == c.owner() }

// copyPrivate compares the parts again with private copies of the exported functions whose signatures
// change, and then with copies of such functions that their old versions call.
func (b *builder) copyPrivate() error {
	for {
		more := b.neededCopies()
		if len(more) == 0 {
			return nil
		}
		b.private = append(b.private, more...)
		if err := b.compareParts(nil); err != nil {
			return err
		}
	}
}

func (b *builder) neededCopies() []privateCopy {
	// A task in a slot's function, also in that of the live patch being replaced, may be patched or not.
	slots := b.slotTable != ""
	var out []privateCopy
	for _, p := range b.parts {
		target := p.pair.Unit.Target()
		for _, s := range p.diff.Signatures {
			c := privateCopy{s, p, b.tables.Symvers[s.Function].Owner == target}
			refused := slices.ContainsFunc(p.diff.Refusals, func(r elfdiff.Refusal) bool { return r.Symbol == "function "+s.Function })
			called := slices.ContainsFunc(b.parts, func(user *part) bool {
				return c.visibleIn(user.pair.Unit.Target()) && slices.Contains(user.diff.OldCalls, s.Function)
			})
			needed := refused || called || slots
			if needed && !slices.Contains(b.privateIn(target), s.Function) {
				out = append(out, c)
			}
		}
	}
	return out
}

// privateIn returns the names of the private copies that vmlinux or a module can call.
func (b *builder) privateIn(target string) []string {
	var names []string
	for _, c := range b.private {
		if c.visibleIn(target) {
			names = append(names, c.Function)
		}
	}
	return names
}

// refuseUncovered refuses each private copy whose old version the kernel's own code could still call.
func (b *builder) refuseUncovered(ctx context.Context) (err error) {
	var importers map[string][]string
	if slices.ContainsFunc(b.private, func(c privateCopy) bool { return c.exported }) {
		if importers, err = b.Kit.Importers(ctx, b.compiler().Jobs(), b.Progress); err != nil {
			return err
		}
	}
	for _, c := range b.private {
		why, err := b.uncovered(c, importers)
		if err != nil {
			return err
		}
		if why != "" {
			refusal := c.Refusal(why)
			others := slices.DeleteFunc(c.home.diff.Refusals, func(r elfdiff.Refusal) bool { return r.Symbol == refusal.Symbol })
			c.home.diff.Refusals = slices.Concat(others, []elfdiff.Refusal{refusal})
		} else if c.exported {
			b.notes = append(b.notes, "the old "+c.Function+" stays exported: the fix is partial on a host where an out-of-tree module uses it")
		}
	}
	return nil
}

// uncovered describes a use of the function that the patch does not convert, or returns "".
func (b *builder) uncovered(c privateCopy, importers map[string][]string) (string, error) {
	if why := b.patchedMisuse(c); why != "" {
		return why, nil
	}
	targets := []string{c.owner()}
	if c.exported {
		targets = slices.Concat(targets, importers[c.Function], importers[elfdiff.SymbolGet])
	}
	for _, target := range targets {
		callers, why, err := b.shippedCallers(target, c.Function)
		if why != "" || err != nil {
			return why, err
		}
		covered := b.coveredCallers(target, c.Function)
		for _, name := range callers {
			if covered[name] == 0 {
				return fmt.Sprintf("the patch does not replace its caller %s in %s", name, target), nil
			}
			covered[name]--
		}
	}
	return "", nil
}

// patchedMisuse describes what in the patched objects rules a private copy out, or returns "".
func (b *builder) patchedMisuse(c privateCopy) string {
	if !slices.Contains(c.home.diff.Private, c.Function) {
		return "the function has an alias or is freed after boot, so its old version cannot stay in use"
	}
	for _, p := range b.parts {
		if !c.visibleIn(p.pair.Unit.Target()) {
			continue
		}
		callers, holder := p.patched.Callers(c.Function)
		switch {
		case holder != "":
			return fmt.Sprintf("%s in %s takes its address", holder, p.pair.Unit.Source)
		case len(callers) > 0 && p.patched.Signature(c.Function) == c.From:
			return p.pair.Unit.Source + " still declares the old signature"
		}
	}
	return ""
}

// coveredCallers counts the superseded callers by name, because static functions of several files can share one.
func (b *builder) coveredCallers(target, function string) map[string]int {
	covered := map[string]int{}
	for _, p := range b.parts {
		if p.pair.Unit.Target() == target {
			for _, name := range p.diff.SupersededCallers[function] {
				covered[name]++
			}
		}
	}
	return covered
}

// shippedCallers lists the callers of a function in the shipped vmlinux or module, or says why they are unknown.
func (b *builder) shippedCallers(target, function string) (callers []string, why string, err error) {
	if target == "vmlinux" {
		return b.builtInCallers(function)
	}
	module, err := b.shippedModule(target)
	if err != nil {
		return nil, "", err
	}
	symbols, holder := module.Callers(function)
	if holder != "" {
		return nil, fmt.Sprintf("%s in module %s takes its address", holder, target), nil
	}
	for _, s := range symbols {
		callers = append(callers, s.Name)
	}
	return callers, "", nil
}

func (b *builder) builtInCallers(function string) (callers []string, why string, err error) {
	img, done, err := b.image("vmlinux", nil)
	if err != nil {
		return nil, "", err
	}
	defer done()
	callers, err = img.InternalCallers(function, b.tables.Kallsyms)
	switch {
	case errors.Is(err, proof.ErrStored):
		return nil, "vmlinux takes its address", nil
	case errors.Is(err, proof.ErrImage):
		return nil, "its callers cannot be determined: " + err.Error(), nil
	}
	return callers, "", err
}

// oldExports returns the ledger entries from which hosts learn that an out-of-tree module lacks the fix.
func (b *builder) oldExports() []bundle.Difference {
	var out []bundle.Difference
	for _, c := range b.private {
		if c.exported {
			out = append(out, bundle.OldExport{Owner: c.owner(), Name: c.Function}.Difference())
		}
	}
	return out
}
