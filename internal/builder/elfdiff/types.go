package elfdiff

import (
	"cmp"
	"debug/dwarf"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ClassType: the layout or meaning of a type that code outside of the patch may share.
const ClassType Class = "type"

// What an author can do instead of changing a type.
const (
	typeHint     = "keep the struct layout unchanged, and put new members in a shadow variable (AFLOAT_SHADOW)"
	removedHint  = "keep the member in the struct, and keep its value up to date: the old code reads it again after a revert"
	layoutHint   = "keep the order, types and widths of the members; put a value that no longer fits in a shadow variable (AFLOAT_SHADOW)"
	functionHint = "keep the signature unchanged, and call a new function with a different name"
	valueHint    = "keep the existing values, and add new constants at the end"
	variableHint = "keep the variable's type, and put the new data in a new variable with a different name"
)

func hintFor(name string) string {
	switch kind, _, _ := strings.Cut(name, " "); kind {
	case "function":
		return functionHint
	case "enum", "enumerator":
		return valueHint
	case "variable":
		return variableHint
	}
	return typeHint
}

// CompareTypes compares what two objects declare, by their debug information:
// the types at file scope, the variables that outlive a call, and the functions
// that others may call. Memory that the running kernel has already laid out stays
// as it is, and code that is not replaced goes on using it, so a changed layout
// must not be patched in; a compiler would not notice. Where it is declared does
// not tell who has an instance, so a type that only one file knows counts as
// well. Types of a function's own are on its stack alone and may change. Notes
// are facts for a reviewer, as sentences.
func CompareTypes(orig, patched *Object) (refusals []Refusal, notes []string, err error) {
	changes, err := compareTypes(orig, patched)
	return changes.refusals, changes.notes, err
}

// typeChanges are the differences between the types of two objects.
type typeChanges struct {
	refusals []Refusal
	notes    []string
	renames  []Rename
}

func compareTypes(orig, patched *Object) (none typeChanges, err error) {
	was, err := orig.debug.variables()
	if errors.Is(err, ErrNoDebug) {
		return none, ErrNoDebug
	}
	if err != nil {
		return none, fmt.Errorf("read types of original: %w", err)
	}
	is, err := patched.debug.variables()
	if errors.Is(err, ErrNoDebug) {
		return none, ErrNoDebug
	}
	if err != nil {
		return none, fmt.Errorf("read types of patched: %w", err)
	}
	return compareDeclarations(was, is), nil
}

func compareDeclarations(was, is *declarations) (out typeChanges) {
	renamed := renames(was, is)
	for _, name := range sortedKeys(was.named) {
		a, b := was.named[name], is.named[name]
		if b == nil || a.equal(b) {
			continue
		}
		if members := a.renamedMembers(b); len(members) > 0 {
			out.renames = append(out.renames, Rename{Type: name, Members: members})
			continue
		}
		c := a.changeTo(b)
		if c.harmless {
			out.notes = append(out.notes, name+": "+c.why)
			continue
		}
		r := Refusal{Class: ClassType, Symbol: name, Source: b.source, Why: c.why, Hint: cmp.Or(c.hint, hintFor(name))}
		if renamed[name] != "" {
			r.Why = "the type replaces " + renamed[name] + ", but " + c.why
		}
		if c.member != "" && b.place != nil {
			r.Source = cmp.Or(b.place(c.member), b.source)
		}
		out.refusals = append(out.refusals, r)
	}
	out.refusals = slices.Concat(out.refusals, movedEnumerators(was, is), strangers(was, is))
	return out
}

// AddTypes compares the types of the diff's objects as well, given the patched one, and adds what
// speaks against them, less what the author answers for.
func (d *Diff) AddTypes(patched *Object) error {
	changes, err := compareTypes(d.Original, patched)
	if err != nil {
		return err
	}
	d.Refusals = append(d.Refusals, d.Force(d.addSignatures(patched, changes.refusals))...)
	d.Notes = append(d.Notes, changes.notes...)
	d.Renames = slices.DeleteFunc(changes.renames, func(r Rename) bool { return d.Waived(ForceType, r.Type) })
	return nil
}

// maxDepth of nested types; real ones stay far below it.
const maxDepth = 40

// spell writes a type as C would name it: named types by their name, so that a
// change inside of one is reported once, and unnamed ones in full. depth ends
// the recursion on malformed input, which may hold circles.
func spell(t dwarf.Type, depth int) string {
	if depth > maxDepth {
		return "..."
	}
	depth++
	switch t := t.(type) {
	case *dwarf.PtrType:
		return "*" + spell(t.Type, depth)
	case *dwarf.QualType:
		return spell(t.Type, depth) // changes neither layout nor meaning
	case *dwarf.ArrayType:
		return fmt.Sprintf("[%d]%s", max(0, t.Count), spell(t.Type, depth)) // [] is as long as [0]
	case *dwarf.EnumType:
		if t.EnumName != "" {
			return "enum " + t.EnumName
		}
	case *dwarf.StructType:
		if t.StructName == "" {
			return t.Kind + " " + fmt.Sprint(shapeOf(t, depth).parts)
		}
	case *dwarf.FuncType:
		var params []string
		for _, p := range t.ParamType {
			params = append(params, spell(p, depth))
		}
		return fmt.Sprintf("func(%s) %s", strings.Join(params, ", "), spell(t.ReturnType, depth))
	}
	if t == nil {
		return "void"
	}
	if n := plainNumber(t, depth); n != "" {
		return n
	}
	return t.String()
}

// plainNumber names what a whole number is in memory: u64, __u64 and unsigned long are
// one. The order of bytes is part of what __be32 and the like mean.
func plainNumber(t dwarf.Type, depth int) string {
	for ; depth <= maxDepth; depth++ {
		switch of := t.(type) {
		case *dwarf.TypedefType:
			if name := strings.TrimLeft(of.Name, "_"); strings.HasPrefix(name, "be") || strings.HasPrefix(name, "le") || strings.HasSuffix(name, "sum") || strings.HasSuffix(name, "sum16") {
				return ""
			}
			t = of.Type
		case *dwarf.IntType:
			return strings.Replace(of.String(), "long long", "long", 1)
		case *dwarf.UintType:
			return strings.Replace(of.String(), "long long", "long", 1)
		default:
			return ""
		}
	}
	return ""
}
