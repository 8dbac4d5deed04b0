package elfdiff

import (
	"fmt"
	"slices"
	"strings"
)

// A function whose signature changes cannot be redirected while unpatched code may call it. The live
// patch then has a private copy, which the patched callers call directly, and the old function stays in use.

// Signature is the changed signature of a global function.
type Signature struct{ Function, From, To, Source string }

// copyPrivate makes private copies of Options.Private, and replaces their callers in this object.
func (c *comparison) copyPrivate() {
	if len(c.opts.Private) == 0 {
		return
	}
	c.replaceUsers(func(r ref) bool { return r.node == nil && slices.Contains(c.opts.Private, r.symbol.Name) })
	for _, name := range c.opts.Private {
		for _, n := range c.patched.byName[name] {
			if n.separable() && !n.symbol.Local() {
				c.diff.Private = append(c.diff.Private, name)
				c.makePrivate(n)
				c.retain(n.pair)
			}
		}
	}
}

// separable reports whether the old and the new version of a function can both be in use.
func (n *node) separable() bool {
	return n.subject() && n.pair != nil && n.home == nil && len(n.aliases)+len(n.pair.aliases) == 0 &&
		!discarded(n.section.Name) && !discarded(n.pair.section.Name)
}

func (c *comparison) makePrivate(n *node) {
	n.setStatus(fresh)
	c.replaceUsers(func(r ref) bool { return r.node == n })
}

// replaceUsers marks the functions with a matching reference as changed, even if their code is the same.
func (c *comparison) replaceUsers(match func(ref) bool) {
	for _, n := range c.patched.nodes {
		if !n.function() || n.head().status != same || discarded(n.section.Name) {
			continue
		}
		if slices.ContainsFunc(references(n), func(r reference) bool { return match(r.ref) }) && !c.ignored(n.head()) {
			n.head().setStatus(changed)
		}
	}
}

// retain keeps an original function working for patched tasks: none of its callees may be redirected
// to code with another signature. Static callees get private copies, and global ones go to Diff.OldCalls.
func (c *comparison) retain(o *node) {
	if o.retained {
		return
	}
	o.retained = true
	for _, part := range o.unit() {
		for _, r := range references(part) {
			switch callee := r.ref.node; {
			case callee == nil:
				c.diff.OldCalls = append(c.diff.OldCalls, r.ref.symbol.Name)
			case callee.function() && callee.head() != o:
				c.retainCallee(o.name, callee.head())
			}
		}
	}
}

func (c *comparison) retainCallee(caller string, o *node) {
	n := o.pair
	switch {
	case n == nil || !o.traceable:
		c.retain(o)
	case !o.symbol.Local():
		c.diff.OldCalls = append(c.diff.OldCalls, o.name)
	case n.home == nil && (n.status != changed || c.sameSignature(o, n)):
	case n.separable() && onlyCalls(o, c.orig.uses()[o]) && onlyCalls(n, c.patched.uses()[n]):
		c.makePrivate(n)
		c.retain(o)
	default:
		c.refuse(Refusal{Class: ClassType, Symbol: "function " + o.name, Source: c.orig.object.declared(o.symbol), Hint: functionHint,
			Why: fmt.Sprintf("the signature may change, but the old %s stays in use and calls the function", caller)})
	}
}

// sameSignature reports false for the compiler's clones, such as f.isra.0, whose parameters are unknown.
func (c *comparison) sameSignature(o, n *node) bool {
	was := c.orig.object.Signature(o.name)
	return was != "" && was == c.patched.object.Signature(n.name)
}

// Signature returns the signature with which the object defines or declares a function, or "" if it is unknown.
func (o *Object) Signature(function string) string {
	declared, err := o.debug.variables()
	if err != nil { // CompareTypes reports it
		return ""
	}
	return declared.signatures[function]
}

// addSignatures lists the changed signatures, and returns the refusals without those of private copies.
func (d *Diff) addSignatures(patched *Object, refusals []Refusal) []Refusal {
	was, _ := d.Original.debug.variables() // CompareTypes has read both
	is, _ := patched.debug.variables()
	for key, a := range was.named {
		if b := is.named[key]; a.function && b != nil && a.kind != b.kind {
			d.Signatures = append(d.Signatures, Signature{strings.TrimPrefix(key, "function "), a.kind, b.kind, b.source})
		}
	}
	slices.SortFunc(d.Signatures, func(a, b Signature) int { return strings.Compare(a.Function, b.Function) })
	return slices.DeleteFunc(refusals, func(r Refusal) bool {
		name, function := strings.CutPrefix(r.Symbol, "function ")
		return function && slices.Contains(d.Private, name)
	})
}

// Refusal refuses the change for a reason, which continues the sentence after "but".
func (s Signature) Refusal(why string) Refusal {
	return Refusal{Class: ClassType, Symbol: "function " + s.Function, Source: s.Source, Hint: functionHint,
		Why: fmt.Sprintf("the signature changes from %s to %s, but %s", s.From, s.To, why)}
}
