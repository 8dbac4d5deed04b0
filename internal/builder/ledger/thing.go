package ledger

import (
	"bytes"
	"cmp"
	"debug/elf"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/builder/elfdiff"
)

// thing is a function, a variable or a whole section of an object.
type thing struct {
	kind    Kind
	name    string // as in the object
	aliases []string
	section string
	code    []byte // with zeros where relocations write; of functions only
	print   string // its content and the names of what it refers to
}

var (
	numbers = lazy.Regexp(`\.\d+`)
	counted = lazy.Regexp(`__UNIQUE_ID_|__BTF_ID__|__initcall__`)
	digits  = lazy.Regexp(`\d+`)
	place   = lazy.Regexp(`(\.[ch]):\d+`) // in messages that give a line of the source
)

// plain is a name without the numbers that compiler and preprocessor put into it.
func plain(name string) string {
	name = numbers().ReplaceAllString(name, "")
	if counted().MatchString(name) {
		name = digits().ReplaceAllString(name, "")
	}
	return name
}

// perFunction are the special sections whose entries belong to functions.
var perFunction = []string{"__bug_table", "__ex_table", "__jump_table", ".static_call_sites", ".altinstructions", ".parainstructions",
	".smp_locks", ".retpoline_sites", ".return_sites", ".call_sites", ".cfi_sites", ".kcfi_traps"}

// rebuilt sections follow from the code, or the kernel's build makes them anew.
func rebuilt(name string) bool {
	return slices.ContainsFunc([]string{".discard.", ".note", ".orc_", ".eh_frame", ".ibt_endbr_seal", ".afloat.", ".altinstr_", ".fixup", ".text..refcount",
		"__mcount_loc", "__patchable_function_entries", ".printk_index", "runtime_"}, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

func literals(s *elfdiff.Section) bool { return s.Flags&elf.SHF_MERGE != 0 && s.EntSize > 0 }

// things lists what an object consists of.
func things(o *elfdiff.Object) []thing {
	special := entries(o)
	var out []thing
	for _, s := range o.Sections {
		if !s.Alloc() || s.Size == 0 || rebuilt(s.Name) || literals(s) || slices.Contains(perFunction, s.Name) ||
			s.Type != elf.SHT_PROGBITS && s.Type != elf.SHT_NOBITS {
			continue
		}
		found := false
		for i, sym := range s.Symbols {
			alias := i > 0 && sym.Value == s.Symbols[i-1].Value
			if alias && found {
				out[len(out)-1].aliases = append(out[len(out)-1].aliases, sym.Name)
			}
			if sym.Size == 0 || alias || strings.HasPrefix(sym.Name, "__pfx_") || strings.HasPrefix(sym.Name, "__cfi_") {
				continue
			}
			found = true
			out = append(out, describe(o, s, sym, special[sym]))
		}
		if !found {
			out = append(out, thing{kind: Section, name: s.Name, section: s.Name, print: content(s, 0, s.Size)})
		}
	}
	return out
}

func describe(o *elfdiff.Object, s *elfdiff.Section, sym *elfdiff.Symbol, special string) thing {
	t := thing{kind: Variable, name: sym.Name, section: s.Name, print: content(s, sym.Value, sym.Size) + special}
	if s.Code() {
		t.kind, t.code = Function, blank(s.Data[sym.Value:sym.Value+sym.Size], s.Relocs, sym.Value)
		blankRuntime(o, s, sym, t.code)
	}
	return t
}

// content is the bytes of a range, and the names of what it refers to.
func content(s *elfdiff.Section, from, size uint64) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d ", size)
	relocs, _ := s.ResolvedBranches(from, size) // code that cannot be decoded is compared by its bytes
	if s.Data != nil && s.Name != "__dyndbg" {  // which holds line numbers
		b.Write(bytes.TrimRight(blank(s.Data[from:from+size], relocs, from), "\x00"))
	}
	first, _ := slices.BinarySearchFunc(s.Relocs, from, func(r elfdiff.Reloc, at uint64) int { return cmp.Compare(r.Offset, at) })
	for _, r := range s.Relocs[first:] {
		if r.Offset >= from+size {
			break
		}
		relocs = append(relocs, r)
	}
	slices.SortStableFunc(relocs, func(x, y elfdiff.Reloc) int { return cmp.Compare(x.Offset, y.Offset) })
	for _, r := range relocs {
		fmt.Fprintf(&b, "\n%d %d %s", r.Offset-from, r.Type, target(r, s.Code()))
	}
	return b.String()
}

// target names what a relocation refers to: a symbol and the distance from it, or
// the text of a literal.
func target(r elfdiff.Reloc, fromCode bool) string {
	s := r.Symbol.Section
	if s == nil {
		return fmt.Sprintf("%s%+d", r.Symbol.Name, r.Addend)
	}
	at := int64(r.Symbol.Value) + r.Addend
	exact := at
	if fromCode && elfdiff.PCRelative(r.Type) {
		exact += int64(elfdiff.Width(r.Type)) // the processor counts from the end of the field
	}
	if literals(s) {
		return literal(s, exact)
	}
	sym := cover(s, exact)
	switch {
	case s.Name == ".data.once" || s.Name == ".data..once": // flags of one byte, one for each warning: any serves
		return s.Name
	case sym != nil:
		return fmt.Sprintf("%s%+d", plain(sym.Name), at-int64(sym.Value))
	case strings.HasPrefix(s.Name, ".altinstr_"):
		return s.Name // its blocks move when others grow
	}
	return plain(s.Name)
}

func literal(s *elfdiff.Section, at int64) string {
	if at < 0 || at >= int64(len(s.Data)) {
		return s.Name
	}
	if s.Flags&elf.SHF_STRINGS == 0 {
		return fmt.Sprintf("%x", s.Data[at:min(at+int64(s.EntSize), int64(len(s.Data)))])
	}
	text, _, _ := bytes.Cut(s.Data[at:], []byte{0})
	return fmt.Sprintf("%q", place().ReplaceAll(text, []byte("$1")))
}

// cover finds the symbol that a place of a section belongs to.
func cover(s *elfdiff.Section, at int64) *elfdiff.Symbol {
	var last *elfdiff.Symbol
	for _, sym := range s.Symbols {
		if sym.Size == 0 {
			continue
		}
		if last != nil && int64(sym.Value) > at {
			break
		}
		if last == nil || sym.Value != last.Value {
			last = sym
		}
	}
	return last
}

// entries describes the entries of the special sections, by the function they are
// about. An entry begins with a reference to code; what follows belongs to it.
func entries(o *elfdiff.Object) map[*elfdiff.Symbol]string {
	out := map[*elfdiff.Symbol]string{}
	sections := slices.DeleteFunc(slices.Clone(o.Sections), func(s *elfdiff.Section) bool { return !slices.Contains(perFunction, s.Name) })
	slices.SortStableFunc(sections, func(a, b *elfdiff.Section) int { return strings.Compare(a.Name, b.Name) }) // the compiler's order is that of their first use
	for _, s := range sections {
		var owner *elfdiff.Symbol
		for _, r := range s.Relocs {
			to := r.Symbol.Section
			if to != nil && to.Code() && !rebuilt(to.Name) {
				at := int64(r.Symbol.Value) + r.Addend
				owner = cover(to, at)
				if owner != nil {
					out[owner] += fmt.Sprintf("\n%s %d", s.Name, at-int64(owner.Value))
				}
				continue
			}
			if owner != nil && s.Name != "__bug_table" { // whose files may count from elsewhere
				out[owner] += " " + target(r, false)
			}
		}
	}
	return out
}

// blank copies code with zeros where relocations write.
func blank(code []byte, relocs []elfdiff.Reloc, from uint64) []byte {
	out := bytes.Clone(code)
	for _, r := range relocs {
		if width := elfdiff.Width(r.Type); r.Offset >= from && r.Offset+width <= from+uint64(len(code)) {
			clear(out[r.Offset-from : r.Offset-from+width])
		}
	}
	return out
}

// blankRuntime does the same with instructions whose operand boot writes into
// vmlinux: the builder writes others for them.
func blankRuntime(o *elfdiff.Object, s *elfdiff.Section, sym *elfdiff.Symbol, code []byte) {
	for _, list := range o.Sections {
		if !strings.HasPrefix(list.Name, "runtime_") {
			continue
		}
		for _, r := range list.Relocs {
			at := int64(r.Symbol.Value) + r.Addend - int64(sym.Value)
			if r.Symbol.Section == s && at >= 2 && at+8 <= int64(len(code)) {
				clear(code[at-2 : at+8])
			}
		}
	}
}
