package elfdiff

import (
	"debug/dwarf"
	"strings"
)

// kinds names types without looking into structures, which would read most of
// the debug information.
type kinds struct {
	reader *dwarf.Reader
	known  map[dwarf.Offset]string
}

func newKinds(info *debugInfo) kinds {
	return kinds{info.data.Reader(), map[dwarf.Offset]string{}}
}

func (k kinds) entry(at dwarf.Offset) *dwarf.Entry {
	k.reader.Seek(at)
	e, err := k.reader.Next()
	if err != nil {
		return nil
	}
	return e
}

// kind writes the type at an offset without its qualifiers: "*struct file", "[]char".
// A structure without a name goes by that of its typedef.
func (k kinds) kind(at dwarf.Offset, depth int) string {
	if text, ok := k.known[at]; ok || depth > maxDepth {
		return text
	}
	text := "void"
	if e := k.entry(at); e != nil {
		text = k.spell(e, depth)
	}
	k.known[at] = text
	return text
}

func (k kinds) spell(e *dwarf.Entry, depth int) string {
	name, _ := e.Val(dwarf.AttrName).(string)
	inner := func() string {
		if of, ok := e.Val(dwarf.AttrType).(dwarf.Offset); ok {
			return k.kind(of, depth+1)
		}
		return "void"
	}
	switch e.Tag {
	case dwarf.TagConstType, dwarf.TagVolatileType, dwarf.TagRestrictType, dwarf.TagAtomicType:
		return inner()
	case dwarf.TagTypedef:
		if t := inner(); !strings.HasSuffix(t, " ") {
			return t
		}
		return "typedef " + name
	case dwarf.TagArrayType:
		return "[]" + inner()
	case dwarf.TagPointerType:
		return "*" + inner()
	case dwarf.TagStructType:
		return "struct " + name
	case dwarf.TagUnionType:
		return "union " + name
	case dwarf.TagEnumerationType:
		return "enum " + name
	case dwarf.TagSubroutineType:
		return "func"
	}
	return name
}
