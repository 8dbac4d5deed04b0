package elfdiff

import (
	"bytes"
	"cmp"
	"slices"
)

// SymbolGet is the kernel function behind symbol_get(), which finds an export by its name at run time.
const SymbolGet = "__symbol_get"

// Callers returns the functions of an object or a module that call a global function, each once.
// holder names a place that uses the function in any other way, apart from exporting it, or is "".
func (o *Object) Callers(function string) (callers []*Symbol, holder string) {
	byName := slices.ContainsFunc(o.Symbols, func(s *Symbol) bool { return s.Name == SymbolGet })
	for _, s := range o.Sections {
		if s.kind == kindIgnored || s.kind == kindTable || exports(s.Name) {
			continue
		}
		if byName && s.kind == kindStrings && bytes.Contains(s.Data, []byte(function+"\x00")) {
			holder = "symbol_get()"
		}
		for _, r := range s.Relocs {
			if r.Symbol.Name != function || r.Symbol.Local() {
				continue
			}
			user := s.symbolAt(r.Offset)
			switch {
			case user == nil:
				holder = cmp.Or(holder, s.Name)
			case !user.Function() || !PCRelative(r.Type) || r.Offset == 0 || !branchOperand(s.Data, r.Offset):
				holder = cmp.Or(holder, user.Name)
			case !slices.Contains(callers, user):
				callers = append(callers, user)
			}
		}
	}
	return callers, holder
}

func (s *Section) symbolAt(offset uint64) *Symbol {
	for _, sym := range s.Symbols {
		if offset >= sym.Value && offset-sym.Value < sym.Size {
			return sym
		}
	}
	return nil
}

// supersededCallers lists, for each of Options.Private, the original functions that call it and that
// patched code no longer runs. A .cold part and an alias count under their own names.
func (c *comparison) supersededCallers() map[string][]string {
	out := map[string][]string{}
	for _, name := range c.opts.Private {
		calls := func(r ref) bool {
			return r.node == nil && r.symbol.Name == name || r.node != nil && r.node.name == name && !r.node.symbol.Local()
		}
		for _, o := range c.orig.nodes {
			if !o.function() || !slices.ContainsFunc(o.refs, calls) || !c.superseded(o.head()) {
				continue
			}
			for _, s := range o.symbols() {
				out[name] = append(out[name], s.Name)
			}
		}
	}
	return out
}

// superseded reports whether an original function is replaced, copied, or removed together with its callers.
func (c *comparison) superseded(o *node) bool {
	switch {
	case o.joins != nil:
		return slices.Contains(c.inclusion.joined, o)
	case o.pair == nil:
		return !c.diff.Waived(IgnoreFunction, o.name)
	}
	return o.pair.home == nil && o.pair.status != same // the status of a moved function belongs to another comparison
}
