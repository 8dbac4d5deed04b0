package elfdiff

import (
	"errors"
	"fmt"
	"slices"
)

// Unit is one object of a patch, before and after. A patch is compared as a
// whole: NewUnit for each object, then Join, then Diff for each, then Settle.
// NewUnit and Diff of several units may run at the same time.
type Unit struct{ c *comparison }

// Join pairs across objects what no object has on both sides. A global symbol is
// one thing, whichever object defines it: what the patch moves from one file to
// another is the function or variable that the running kernel has already.
func Join(units []*Unit) {
	w := whole{left: map[string][]*node{}, home: map[*node]*comparison{}, wanted: map[placedName]bool{}}
	for _, u := range units {
		w.depart(u.c)
	}
	for _, u := range units {
		w.arrive(u.c)
	}
	for _, u := range units {
		w.checkMissing(u.c)
	}
	for _, u := range units {
		u.c.leaveBoot()
		u.c.renewTables()
		u.c.pairByRole()
	}
	rename(units)
}

// rename has all objects call a function by the name that the running kernel knows it by,
// where the patch gives it another one.
func rename(units []*Unit) {
	old := map[placedName]string{}
	for _, u := range units {
		for _, n := range u.c.patched.nodes {
			if n.pair != nil && n.subject() && n.pair.name != n.name && !n.symbol.Local() && !n.pair.symbol.Local() {
				old[placedName{u.c.opts.Target, n.name}] = n.pair.name
			}
		}
	}
	for _, u := range units {
		for _, s := range u.c.patched.object.Symbols {
			if name := old[placedName{u.c.opts.Target, s.Name}]; name != "" && s.Undefined() {
				s.Name = name
			}
		}
	}
}

// Settle gives each function that moved to the object whose code it replaces.
func Settle(diffs []*Diff) {
	for _, d := range diffs {
		d.Changed = slices.DeleteFunc(d.Changed, func(f Func) bool {
			if f.home == nil {
				return false
			}
			f.home.Notes = append(f.home.Notes, fmt.Sprintf("%s moved to %s: the code there replaces it", f.Name, d.object))
			f.home.Changed = append(f.home.Changed, Func{Name: f.Name, Size: f.Size, Source: f.Source, Weak: f.Weak, Original: f.Original, Code: f.Code})
			return true
		})
		for _, home := range d.refersTo {
			home.needed = true
		}
	}
}

type placedName struct{ target, name string }

// whole is what one object has to know of the others.
type whole struct {
	left   map[string][]*node // of originals: what their patched objects lack, by name
	home   map[*node]*comparison
	wanted map[placedName]bool // undefined in patched objects
}

func (w *whole) depart(c *comparison) {
	for _, n := range c.orig.nodes {
		if n.pairable() && !n.pads && n.parent == nil && !exports(n.section.Name) {
			w.left[n.shared()] = append(w.left[n.shared()], n)
			w.home[n] = c
		}
	}
	for _, s := range c.patched.object.Symbols {
		if s.Undefined() && s.Name != "" {
			w.wanted[placedName{c.opts.Target, s.Name}] = true
		}
	}
}

func (w *whole) arrive(c *comparison) {
	for _, n := range c.patched.nodes {
		if n.symbol == nil || n.pads || n.parent != nil {
			continue
		}
		n.wanted = !n.symbol.Local() && w.wanted[placedName{c.opts.Target, n.name}]
		if !n.pairable() {
			continue
		}
		for _, o := range w.left[n.shared()] {
			if o.pair == nil && w.home[o] != c && alike(o, n) {
				w.adopt(c, o, n)
			}
		}
	}
}

// adopt pairs what one object had with what another has now.
func (w *whole) adopt(c *comparison, o, n *node) {
	from, crossed := w.home[o], w.home[o].opts.Target != c.opts.Target
	switch {
	case n.symbol.Local() && !n.function():
		if !n.constant() && !crossed {
			n.namesake = from.opts.Object
		}
		return
	case n.symbol.Local() && (crossed || !o.symbol.Local() || len(holders(o, from.orig.uses())) == 0):
		return // a copy serves as well: only calls lead to it
	case o.symbol.Local() && !n.symbol.Local() && !from.patched.wants(n.name):
		return // another thing of the name
	case crossed:
		c.refuse(Refusal{Class: ClassSymbol, Symbol: n.name, Section: n.section.Name, Source: c.patched.object.declared(n.symbol),
			Why:  fmt.Sprintf("the symbol moved here from %s, but the running kernel uses the one in %s", from.opts.Object, from.opts.Target),
			Hint: "keep the definition in its original file"})
	}
	pairNodes(o, n)
	n.home = from.diff
	for i, part := range n.parts {
		if i < len(o.parts) {
			pairNodes(o.parts[i], part)
		}
	}
}

// shared is the name by which a thing is found again in another object.
func (n *node) shared() string {
	if n.symbol.Local() {
		return baseName(n.name)
	}
	return n.name
}

func (g *graph) wants(name string) bool {
	return slices.ContainsFunc(g.object.Symbols, func(s *Symbol) bool { return s.Undefined() && s.Name == name })
}

// checkMissing refuses the removal of a global symbol that the patched source
// still uses: another definition takes its place, a weak one that the running
// kernel was linked without.
func (w *whole) checkMissing(c *comparison) {
	for _, o := range c.orig.nodes {
		if o.pairable() && !o.pads && o.parent == nil && !o.symbol.Local() && w.wanted[placedName{c.opts.Target, o.name}] {
			c.refuse(Refusal{Class: ClassSymbol, Symbol: o.name, Section: o.section.Name,
				Why:  "the patch removes the symbol from " + c.opts.Object + " but still uses it, so it would resolve to a definition that the running kernel does not have",
				Hint: "keep the definition where it is, and change its body"})
		}
	}
}

// sameGlobal compares references of which at least one leads out of its object.
// Which object defines a global symbol makes no difference.
func sameGlobal(o, n ref) bool {
	switch {
	case o.node == nil && n.node == nil:
		return o.symbol.Name == n.symbol.Name
	case o.node == nil:
		return n.node.known(o.symbol.Name)
	}
	return o.node.known(n.symbol.Name)
}

// known says that other objects know the node by that name, and that the running
// kernel and the patched source both have it. What was static is known where it moved.
func (n *node) known(name string) bool {
	moved := n.pair != nil && (n.home != nil || n.pair.home != nil)
	return n.pair != nil && slices.ContainsFunc(append(slices.Clone(n.aliases), n.symbol), func(s *Symbol) bool {
		return s != nil && (moved || !s.Local()) && s.Name == name
	})
}

// NewUnit reads both versions of an object. The error is for objects that cannot
// be compared at all; what must not be patched is in the Diff's Refusals.
func NewUnit(orig, patched *Object, opts Options) (*Unit, error) {
	if orig == nil || patched == nil {
		return nil, errors.New("compare objects: one of the two objects is missing")
	}
	if orig.Compiler != patched.Compiler {
		return nil, errors.New("compare objects: different compilers: " + orig.Compiler + " and " + patched.Compiler)
	}
	c := &comparison{
		orig: newGraph(orig, opts.Sizes), patched: newGraph(patched, opts.Sizes), opts: opts,
		diff: &Diff{Changed: []Func{}, New: []Func{}, Data: []Datum{}, Special: map[string]int{}, SymbolRefs: []*SymbolRef{},
			Original: orig, object: opts.Object},
		equal: map[[2]*node]bool{}, refusals: []Refusal{},
	}
	c.refusals = append(c.refusals, c.orig.problems...)
	c.refusals = append(c.refusals, c.patched.problems...)
	c.readAuthor()
	c.correlation = newCorrelation(c.orig, c.patched)
	return &Unit{c}, nil
}

// Diff compares the object's two versions.
func (u *Unit) Diff() *Diff {
	c := u.c
	c.classify()
	c.copyPrivate()
	c.findSlots()
	c.copyUnhooked()
	c.checkGroups()
	c.checkFolded()
	c.checkData()
	c.checkInside()
	c.checkRanges()
	c.checkRegistries()
	c.checkHolders()
	c.checkNames()
	c.checkTables()
	c.findResized()
	c.include()
	c.finish()
	return c.diff
}
