package elfdiff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// finish writes the Diff's lists in an order that only depends on the input.
func (c *comparison) finish() {
	d, k := c.diff, c.inclusion
	for _, n := range c.patched.nodes {
		if !n.subject() || n.chunk == nil {
			continue
		}
		f := Func{Name: n.name, Size: n.size, Source: c.patched.object.declared(n.symbol), Weak: n.symbol.Bind == 2, Code: n.chunk}
		switch n.status {
		case changed:
			f.Name, f.Original = n.pair.name, n.pair.symbol
			f.Weak, f.home = f.Original.Bind == 2, n.home // STB_WEAK
			d.Changed = append(d.Changed, f)
		case fresh:
			if n.pair != nil {
				f.Original = n.pair.symbol // a copy, see copyUnhooked
			}
			d.New = append(d.New, f)
		}
	}
	d.Changed = append(d.Changed, k.joinedFuncs()...)
	c.excuse()
	d.SupersededCallers = c.supersededCallers()
	d.Chunks = k.chunks
	for _, key := range sortedKeys(k.externals) {
		d.SymbolRefs = append(d.SymbolRefs, k.externals[key])
	}
	slices.SortFunc(d.SymbolRefs, compareExternals)
	d.Refusals = OneEach(c.refusals)
	c.note()
}

// excuse lists what package ledger, which goes by names and bytes, cannot know.
func (c *comparison) excuse() {
	c.diff.renamed = map[string]string{}
	for _, n := range c.patched.nodes {
		if n.pair == nil || n.symbol == nil {
			continue
		}
		if from, to := baseName(n.pair.name), baseName(n.name); from != to {
			c.diff.renamed[from] = to
		}
	}
}

func compareExternals(a, b *SymbolRef) int {
	if by := strings.Compare(a.Name, b.Name); by != 0 || a.Original == nil || b.Original == nil {
		return by
	}
	return cmp.Compare(a.Original.Value, b.Original.Value)
}

// note says what a reviewer should know.
func (c *comparison) note() {
	for _, f := range c.diff.Changed {
		if f.Weak {
			c.diff.Notes = append(c.diff.Notes, fmt.Sprintf("%s is a weak function: the running kernel may use another object's definition", f.Name))
		}
	}
	for _, v := range c.diff.Data {
		switch {
		case v.Copy, slices.ContainsFunc(c.patched.byName[v.Name], (*node).constant):
		case slices.ContainsFunc(c.patched.byName[v.Name], func(n *node) bool { return !n.constant() && n.leadsToCode() }):
			c.diff.Notes = append(c.diff.Notes, fmt.Sprintf("%s is new and contains function pointers: a work item or timer in it stays active after a revert unless a callback cancels it (AFLOAT_CALLBACKS)", v.Name))
		default:
			c.diff.Notes = append(c.diff.Notes, fmt.Sprintf("%s is a new variable: it starts from its initial value when this patch is applied, and again with each later live patch", v.Name))
		}
	}
	for _, n := range c.orig.nodes {
		if n.subject() && n.pair == nil && n.joins == nil && !n.symbol.Local() {
			c.diff.Notes = append(c.diff.Notes, fmt.Sprintf("the patch removes %s, but it stays in the running kernel", n.name))
			if !discarded(n.section.Name) {
				c.diff.Removed = append(c.diff.Removed, n.name)
			}
		}
	}
}

// Uncalled refuses the new functions of a patch that replaces none: nothing that
// runs leads to them. As a rule the change of their callers is missing.
func Uncalled(diffs []*Diff) []Refusal {
	var out []Refusal
	for _, d := range diffs {
		if d.Acts() {
			return nil
		}
		for _, f := range d.New {
			out = append(out, Refusal{Class: ClassUncalled, Symbol: f.Name, Source: f.Source,
				Why:  "the function is new, and no patched function calls it",
				Hint: "include the changes to its callers in the patch; they may be in another file"})
		}
	}
	return out
}
