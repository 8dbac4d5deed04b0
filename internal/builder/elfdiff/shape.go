package elfdiff

import (
	"debug/dwarf"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// shape is what of a type must stay the same.
type shape struct {
	size, align int64
	parts       []part
	enum        bool
	kind        string // of a variable or typedef: its type; of a function: what it takes and returns
	source      string
	place       func(member string) string // where it is declared; nil if that is not known
	// function that others may call; exported ones even from modules that this
	// kernel did not come with.
	function, exported bool
	vague              bool // several of one name, which nothing tells apart
	visited            int  // structures, while it is read
}

// part is a member, or an enumerator, as text that is equal if it is the same.
type part struct {
	name, at, kind string
	bytes          int64
}

func (s *shape) part(name string) *part {
	for i := range s.parts {
		if s.parts[i].name == name {
			return &s.parts[i]
		}
	}
	return nil
}

// has says that every part of another shape is in this one, as it is there.
func (s *shape) has(o *shape) bool {
	return !slices.ContainsFunc(o.parts, func(p part) bool {
		q := s.part(p.name)
		return q == nil || *q != p
	})
}

// equal ignores the order of members: where that matters, their offsets differ.
func (s *shape) equal(o *shape) bool {
	return s.vague || o.vague || s.size == o.size && s.align == o.align && s.enum == o.enum && s.kind == o.kind &&
		(slices.Equal(s.parts, o.parts) || len(s.parts) == len(o.parts) && s.has(o) || !s.enum && o.has(s) && s.renamesOnly(o))
}

// renamesOnly says that all that is new in a later version is another name for what was
// there, as struct_group() gives some members one for all of them.
func (s *shape) renamesOnly(o *shape) bool {
	return !slices.ContainsFunc(o.parts, func(q part) bool {
		group := (q.kind == "struct" || q.kind == "union") && slices.ContainsFunc(o.parts, func(p part) bool { return strings.HasPrefix(p.name, q.name+".") })
		return !group && !slices.ContainsFunc(s.parts, func(p part) bool { return p.at == q.at && p.kind == q.kind || p.holds(q) })
	})
}

// holds says that a member's bytes are among this one's.
func (p part) holds(q part) bool {
	from, err := strconv.ParseInt(p.at, 10, 64)
	at, err2 := strconv.ParseInt(q.at, 10, 64) // bits have no such place
	return err == nil && err2 == nil && q.bytes > 0 && at >= from && at+q.bytes <= from+p.bytes
}

// change is how a type differs from what it was.
type change struct {
	why    string
	hint   string // "" for the usual hint of the declaration's kind
	member string // that it is about, as the new type has it
	// harmless: only enumerators are new, or it is a function whose callers the
	// build compares as well.
	harmless bool
}

// changeTo says what differs in a later version.
func (s *shape) changeTo(o *shape) change {
	switch {
	case s.function && (s.exported || o.exported):
		return change{why: fmt.Sprintf("the signature of this exported function changes from %s to %s", s.kind, o.kind)}
	case s.function:
		return change{why: fmt.Sprintf("the signature changes from %s to %s; the patch must include all callers", s.kind, o.kind), harmless: true}
	case s.kind != o.kind:
		return change{why: fmt.Sprintf("the type changes from %s to %s", s.kind, o.kind)}
	}
	moved := s.firstMoved(o)
	for _, q := range o.parts {
		if s.part(q.name) != nil || s.enum && moved.why != "" {
			continue
		}
		if s.enum {
			return change{why: q.name + " is added", harmless: true}
		}
		return change{why: fmt.Sprintf("member %s is added at offset %s%s", q.name, q.at, s.consequence(o, moved)), member: q.name}
	}
	switch {
	case moved.why != "":
		return moved
	case s.size != o.size:
		return change{why: fmt.Sprintf("the size changes from %d to %d bytes", s.size, o.size)}
	case s.align == o.align:
		return change{why: "the size of a member changes"}
	}
	return change{why: fmt.Sprintf("the alignment changes from %d to %d bytes", max(1, s.align), max(1, o.align))}
}

// firstMoved is about the first member of which the later version has no equal.
func (s *shape) firstMoved(o *shape) change {
	for _, p := range s.parts {
		q := o.part(p.name)
		switch {
		case q == nil && s.enum:
			return change{why: p.name + " is removed"}
		case q == nil:
			return change{why: p.name + " is removed", hint: removedHint}
		case s.enum && p.at != q.at:
			return change{why: fmt.Sprintf("the value of %s changes from %s to %s", p.name, p.at, q.at), member: p.name}
		case strings.HasPrefix(p.at, q.at+" ("):
			return change{why: fmt.Sprintf("member %s at offset %s is no longer a bit field", p.name, p.at), member: p.name, hint: layoutHint}
		case p.at != q.at:
			return change{why: fmt.Sprintf("member %s moves from offset %s to %s", p.name, p.at, q.at), member: p.name, hint: layoutHint}
		case p.kind != q.kind:
			return change{why: fmt.Sprintf("the type of member %s changes from %s to %s", p.name, p.kind, q.kind), member: p.name, hint: layoutHint}
		}
	}
	return change{}
}

// consequence says what a new member does to the others.
func (s *shape) consequence(o *shape, moved change) string {
	switch {
	case moved.why != "":
		return "; " + moved.why
	case s.size != o.size:
		return fmt.Sprintf("; the size changes from %d to %d bytes", s.size, o.size)
	}
	return ""
}

func shapeOf(t dwarf.Type, depth int) *shape {
	switch t := t.(type) {
	case *dwarf.StructType:
		s := &shape{size: t.ByteSize}
		s.addMembers(t, "", 0, depth)
		return s
	case *dwarf.EnumType:
		s := &shape{size: t.ByteSize, enum: true}
		for _, v := range t.Val {
			s.parts = append(s.parts, part{name: v.Name, at: fmt.Sprint(v.Val)})
		}
		return s
	}
	return nil
}

// maxInside bounds the structures without a name inside of one.
const maxInside = 1 << 12

// addMembers adds those of structures without a name as members of the one
// around them, which is how C code speaks of them.
func (s *shape) addMembers(t *dwarf.StructType, prefix string, base int64, depth int) {
	if s.visited++; s.visited > maxInside {
		return // malformed: a structure that holds itself
	}
	for _, f := range t.Field {
		at, name := base+f.ByteOffset, prefix+f.Name
		inner, times := unnamedInside(f.Type)
		switch {
		case inner == nil || depth > maxDepth:
			p := part{name: name, at: fmt.Sprint(at), kind: spell(f.Type, depth), bytes: f.Type.Size()}
			if f.BitSize != 0 {
				p.at = bitPosition(at, f)
			}
			s.parts = append(s.parts, p)
			continue
		case f.Name != "":
			if times != "" {
				times += fmt.Sprintf(" of %d bytes each, ", inner.ByteSize)
			}
			s.parts = append(s.parts, part{name: name, at: fmt.Sprint(at), kind: times + inner.Kind})
			name += "."
		}
		s.addMembers(inner, name, at, depth+1)
	}
}

// bitPosition describes a bit field by its first byte and its bits from there: "84 (bit 0)".
func bitPosition(offset int64, f *dwarf.StructField) string {
	bit := 8*offset + f.DataBitOffset
	if f.ByteSize != 0 && f.DataBitOffset == 0 { // older DWARF counts from the storage unit's most significant bit
		bit += 8*f.ByteSize - f.BitOffset - f.BitSize
	}
	if f.BitSize == 1 {
		return fmt.Sprintf("%d (bit %d)", bit/8, bit%8)
	}
	return fmt.Sprintf("%d (bits %d-%d)", bit/8, bit%8, bit%8+f.BitSize-1)
}

// unnamedInside returns the structure without a name that a member is, or is an array of.
func unnamedInside(t dwarf.Type) (inner *dwarf.StructType, times string) {
	for range maxDepth {
		switch of := t.(type) {
		case *dwarf.ArrayType:
			t, times = of.Type, times+fmt.Sprintf("[%d]", of.Count)
		case *dwarf.QualType:
			t = of.Type
		case *dwarf.StructType:
			if of.StructName == "" {
				return of, times
			}
			return nil, ""
		default:
			return nil, ""
		}
	}
	return nil, ""
}
