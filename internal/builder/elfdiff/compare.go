package elfdiff

import (
	"bytes"
	"debug/elf"
	"fmt"
	"slices"
	"strings"
)

// Compare says what a live patch must carry to turn orig's code into patched's,
// where a patch changes one object. The error is for objects that cannot be
// compared at all; what must not be patched is in the Diff's Refusals.
func Compare(orig, patched *Object, opts Options) (*Diff, error) {
	u, err := NewUnit(orig, patched, opts)
	if err != nil {
		return nil, err
	}
	Join([]*Unit{u})
	return u.Diff(), nil
}

type comparison struct {
	orig, patched *graph
	correlation   *correlation
	opts          Options
	diff          *Diff
	refusals      []Refusal
	equal         map[[2]*node]bool // results for nodes compared by content; true while at work
	inclusion     *inclusion
	callbacks     []*node   // the sets of Diff.Callbacks
	added         []Refusal // of new exports, which stand if they are all that changed
}

func (c *comparison) refuse(r Refusal) { c.refusals = append(c.refusals, r) }

// classify gives every function of the patched object its status.
func (c *comparison) classify() {
	for _, n := range c.patched.nodes {
		if !n.subject() {
			continue
		}
		switch {
		case n.pair == nil:
			n.setStatus(fresh)
		case c.sameUnit(n) && !n.leavesRange(), c.ignored(n):
			n.setStatus(same)
		default:
			n.setStatus(changed)
		}
	}
}

func (c *comparison) ignored(n *node) bool {
	names := []string{n.pair.name}
	for _, s := range n.symbols() { // a module's init function is init_module as well
		names = append(names, s.Name)
	}
	return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(c.opts.IgnoreFunctions, name) }) || c.diff.Waived(IgnoreFunction, names...)
}

// sameUnit compares a function and its .cold parts with their pairs.
func (c *comparison) sameUnit(n *node) bool {
	if len(n.parts) != len(n.pair.parts) {
		return false
	}
	for _, part := range n.unit() {
		if part.pair == nil || part.pair.head() != n.pair.head() {
			return false
		}
		if !c.sameFunction(part.pair, part) {
			return false
		}
	}
	return true
}

func (c *comparison) sameFunction(o, n *node) bool {
	if o.section.Name != n.section.Name && discarded(o.section.Name) != discarded(n.section.Name) {
		return false
	}
	if o.size != n.size || !c.sameRefs(o, n) || !c.sameEntries(o, n) || !slices.Equal(o.constants, n.constants) {
		return false
	}
	return bytes.Equal(o.data, n.data)
}

func (c *comparison) sameRefs(o, n *node) bool {
	return slices.EqualFunc(o.refs, n.refs, c.sameRef)
}

func (c *comparison) sameRef(o, n ref) bool {
	if o.off != n.off || o.kind != n.kind {
		return false
	}
	if o.node == nil || n.node == nil {
		return o.addend == n.addend && sameGlobal(o, n)
	}
	return o.addend == n.addend && c.sameTarget(o.node, n.node)
}

// sameTarget says that a reference to one is a reference to the other.
func (c *comparison) sameTarget(o, n *node) bool {
	switch {
	case n.boot != nil:
		return n.boot == o && c.sameContent(o, n)
	case o.pair != nil || n.pair != nil:
		return o.pair == n || o.joins == n
	case o.kind != n.kind:
		return false
	case o.entry != nil && n.entry != nil: // what they say is compared with their functions
		return o.entry.at == n.entry.at && o.entry.owner.pair == n.entry.owner
	case o.symbol != nil && n.symbol != nil:
		ok := o.specialStatic && n.specialStatic && baseName(o.name) == baseName(n.name)
		return ok && (o.blank && n.blank || c.sameContent(o, n))
	case o.symbol != nil || n.symbol != nil:
		return false
	case sanitizerPlace(o.section.Name) && sanitizerPlace(n.section.Name):
		return c.samePlace(o, n)
	}
	return c.sameContent(o, n)
}

// samePlace compares what the sanitizer says of a place without line and column:
// all begin with struct source_location, {char *file; u32 line; u32 column}.
func (c *comparison) samePlace(o, n *node) bool {
	const line, end = 8, 16
	if o.size != n.size || o.size < end || len(o.data) < end || len(n.data) < end || !c.sameRefs(o, n) {
		return false
	}
	return bytes.Equal(o.data[:line], n.data[:line]) && bytes.Equal(o.data[end:], n.data[end:])
}

// sameContent compares bytes and references. Cycles are equal unless a difference shows.
func (c *comparison) sameContent(o, n *node) bool {
	key := [2]*node{o, n}
	if known, ok := c.equal[key]; ok {
		return known
	}
	c.equal[key] = true
	ok := o.size == n.size && (bytes.Equal(o.data, n.data) || o.kind == kindData && blank(o) && blank(n)) && c.sameRefs(o, n)
	c.equal[key] = ok
	return ok
}

// sameEntries compares what the special sections say about two functions.
func (c *comparison) sameEntries(o, n *node) bool {
	for _, t := range tables() {
		if !t.compared {
			continue
		}
		if !slices.EqualFunc(entriesOf(o, t.name), entriesOf(n, t.name), c.sameEntry) {
			return false
		}
	}
	return true
}

func entriesOf(n *node, table string) []*entry {
	var out []*entry
	for _, e := range n.entries {
		if e.table == table {
			out = append(out, e)
		}
	}
	slices.SortStableFunc(out, func(a, b *entry) int { return int(int64(a.at) - int64(b.at)) })
	return out
}

// bugTail is what a struct bug_entry ends with: {u16 line, u16 flags}. Before it
// are {s32 addr, s32 file}, and from 6.19 a format between the two.
const bugTail = 4

func (c *comparison) sameEntry(o, n *entry) bool {
	if o.at != n.at || len(o.data) != len(n.data) || !slices.EqualFunc(o.refs[1:], n.refs[1:], c.sameRef) {
		return false
	}
	a, b := o.data, n.data
	if o.table == "__bug_table" && (len(a) == 12 || len(a) == 16) {
		line := len(a) - bugTail
		a, b = slices.Concat(a[:line], a[line+2:]), slices.Concat(b[:line], b[line+2:])
	}
	return bytes.Equal(a, b)
}

// checkGroups refuses section groups that came or went.
func (c *comparison) checkGroups() {
	hint := "avoid the construct that emits the ELF section group (COMDAT) in the patched file; several objects share such code"
	for name, members := range c.patched.object.Groups {
		if before, ok := c.orig.object.Groups[name]; !ok || len(before) != len(members) {
			c.refuse(Refusal{Class: ClassGroup, Symbol: name, Why: "the patch adds this ELF section group or changes its members", Hint: hint})
		}
	}
	for name := range c.orig.object.Groups {
		if _, ok := c.patched.object.Groups[name]; !ok {
			c.refuse(Refusal{Class: ClassGroup, Symbol: name, Why: "the patch removes this ELF section group", Hint: hint})
		}
	}
}

// grouped returns the section group that a function is in, on either side, or "".
func (c *comparison) grouped(n *node) string {
	for name, members := range c.patched.object.Groups {
		if slices.Contains(members, n.section) {
			return name
		}
	}
	for name, members := range c.orig.object.Groups {
		if slices.Contains(members, n.pair.section) {
			return name
		}
	}
	return ""
}

// checkData refuses data that exist and would have to begin with another value.
func (c *comparison) checkData() {
	for _, n := range c.patched.nodes {
		if n.pair == nil || n.kind != kindData && n.kind != kindConsts && n.kind != kindStrings {
			continue
		}
		o := n.pair
		r := Refusal{Class: ClassData, Symbol: n.name, Section: n.section.Name, Source: c.patched.object.declared(n.symbol)}
		switch {
		case settled(o, n) != "":
			r.Why = "the patch changes the variable's storage: in the running kernel it " + settled(o, n)
			r.Hint = "keep the variable unchanged, and use a new variable with a different name in the patched functions"
		case o.size != n.size:
			r.Why = "the variable's size changed, and unpatched code may still use the variable"
			r.Hint = "keep the variable unchanged, and put the new data in a new variable or a shadow variable (AFLOAT_SHADOW)"
		case o.alignment() > 0 && n.alignment() > o.alignment() && !c.keeps(n, o):
			r.Why = fmt.Sprintf("the variable now needs %d-byte alignment, but is %d-byte aligned in the running kernel", n.alignment(), o.alignment())
			r.Hint = "keep the variable unchanged, and use a new variable with a different name in the patched functions"
		case o.section.Type != n.section.Type && !allZero(o) || o.section.Flags&elf.SHF_WRITE != n.section.Flags&elf.SHF_WRITE:
			r.Why = "the variable moved out of section " + o.section.Name
			r.Hint = "keep the variable's qualifiers and section attributes unchanged"
		case !c.sameContent(o, n) && c.keeps(n, o), slices.ContainsFunc(c.diff.Slots, func(s *Slot) bool { return s.table == n }):
			continue
		case !c.sameContent(o, n):
			r.Why = "the variable's initial value changed, but the running kernel keeps the old value"
			r.Hint = "set the new value at run time, in a patched function or a callback (AFLOAT_CALLBACKS), and waive the initializer with AFLOAT_IGNORE_DATA"
			if strings.Contains(n.section.Name, "ro_after_init") {
				r.Hint = "an __ro_after_init variable cannot be written after boot: keep it unchanged, and use a new variable with a different name in the patched functions"
				break
			}
			if o.name != n.name && n.constant() {
				r.Why = "the constant replaces " + o.name + " with different content, but the running kernel still uses the old one"
				r.Hint = "keep the old name and content, and patch the functions it points to; if both can be in use at once, add AFLOAT_IGNORE_DATA(" + n.name + ", \"reason\")"
				break
			}
			if d, _ := c.patched.object.declaration(n.symbol); d.kind == "struct rhashtable_params" {
				r.Hint = "keep the rhashtable_params unchanged: existing hash tables were created with them"
				break
			}
			if n.section.Flags&elf.SHF_WRITE == 0 {
				r.Hint = "keep the constant unchanged, and use a new constant with a different name in the patched functions; existing pointers still point to the old one"
				if n.leadsToCode() {
					r.Hint = "keep the ops table unchanged, and patch its functions under their old names; to add an entry, give new objects a new table with a different name (AFLOAT_IGNORE_DATA)"
				}
			}
			if discarded(n.section.Name) {
				r.Class, r.Why = ClassInit, "the variable is __initdata, which is used only at boot or module load"
				r.Hint = "drop this change and ship it in a new kernel"
			}
		default:
			continue
		}
		c.refuse(r)
	}
}

// keeps says that the author leaves a variable as the running kernel has it. What
// the compiler appends to the name of a function's own is not his to know.
func (c *comparison) keeps(nodes ...*node) bool {
	var names []string
	for _, n := range nodes {
		own, _ := ownName(n.name)
		names = append(names, n.name, own)
	}
	return c.diff.Waived(IgnoreData, names...)
}

// alignment of a datum that has a section of its own; of others nothing is known.
func (n *node) alignment() uint64 {
	if n.off != 0 || n.size != n.section.Size {
		return 0
	}
	return n.section.Align
}

func allZero(n *node) bool { return len(n.refs) == 0 && blank(n) }

// blank says that a datum has no byte but zeros, whether its section holds them or not.
func blank(n *node) bool {
	return !slices.ContainsFunc(n.data, func(b byte) bool { return b != 0 })
}

// checkRegistries compares the sections that boot or module load read as a
// whole: parameters, initcalls, trace events, exports.
func (c *comparison) checkRegistries() {
	before := registries(c.orig)
	after := registries(c.patched)
	if slices.Equal(loaderFields(before[".modinfo"]), loaderFields(after[".modinfo"])) {
		delete(before, ".modinfo")
		delete(after, ".modinfo")
	}
	for _, name := range sortedKeys(after) {
		if !c.sameRegistry(before[name], after[name]) && !c.diff.Waived(IgnoreSection, name) && (name != ".modinfo" || !c.diff.Waived(IgnoreSection, "__param")) {
			c.changedRegistry(name, before[name], after[name])
		}
	}
	for _, name := range sortedKeys(before) {
		switch {
		case after[name] != nil:
		case exports(name):
			c.diff.Notes = append(c.diff.Notes, fmt.Sprintf("the patch removes the export in %s, but the running kernel still exports the symbol", name))
		case !c.diff.Waived(IgnoreSection, name):
			c.changedRegistry(name, before[name], nil)
		}
	}
}

// changedRegistry refuses a change; new exports are settled when all is carried.
func (c *comparison) changedRegistry(name string, before, after []*Section) {
	if exports(name) && c.onlyAdds(before, after) {
		c.added = append(c.added, registryRefusal(name, before, after))
		return
	}
	c.refuse(registryRefusal(name, before, after))
}

// registries are the sections of that kind by name, without empty ones, and
// code that belongs to no function.
func registries(g *graph) map[string][]*Section {
	out := map[string][]*Section{}
	for _, s := range g.object.Sections {
		loose := s.kind == kindCode && !slices.ContainsFunc(g.bySection[s], (*node).function)
		if (s.kind == kindRegistry || loose) && s.Size > 0 {
			out[s.Name] = append(out[s.Name], s)
		}
	}
	return out
}

func (c *comparison) sameRegistry(before, after []*Section) bool {
	if len(before) != len(after) {
		return false
	}
	for i, s := range after {
		o := before[i]
		if o.Size != s.Size || !bytes.Equal(o.Data, s.Data) || len(o.Relocs) != len(s.Relocs) || !slices.Equal(idNames(o), idNames(s)) {
			return false
		}
		for j, r := range s.Relocs {
			if !c.sameRef(c.orig.resolve(o, o.Relocs[j], 0), c.patched.resolve(s, r, 0)) {
				return false
			}
		}
	}
	return true
}
