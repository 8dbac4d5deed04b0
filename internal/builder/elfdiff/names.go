package elfdiff

import (
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// baseName strips the numbers that a compiler appends to tell copies apart:
// foo.isra.0 and foo.isra.3 are foo.isra, count.17 is count.
func baseName(name string) string {
	if !strings.Contains(name, ".") {
		return stripUnique(name)
	}
	parts := strings.Split(name, ".")
	kept := parts[:1]
	for _, p := range parts[1:] {
		if !digits(p) {
			kept = append(kept, p)
		}
	}
	return stripUnique(strings.Join(kept, "."))
}

// numbered says that the compiler appended a number to the name.
func numbered(name string) bool { return baseName(name) != name }

func digits(s string) bool {
	return s != "" && strings.Trim(s, "0123456789") == ""
}

var initcallName = lazy.Regexp(`^__initcall__(.*?)__\d+_\d+_(.*)$`)

var btfName = lazy.Regexp(`^(__BTF_ID__.*__)\d+$`)

// stripUnique removes the counter of __UNIQUE_ID() names (linux/compiler.h),
// counter and line of initcall names (linux/init.h) and of the places that the
// kernel's build fills with type numbers (linux/btf_ids.h).
func stripUnique(name string) string {
	switch {
	case strings.HasPrefix(name, "__UNIQUE_ID_"):
		return strings.TrimRight(name, "0123456789")
	case strings.HasPrefix(name, "__BTF_ID__"):
		if m := btfName().FindStringSubmatch(name); m != nil {
			return m[1]
		}
	case strings.HasPrefix(name, "__initcall__"):
		if m := initcallName().FindStringSubmatch(name); m != nil {
			return "__initcall__" + m[1] + "_" + m[2]
		}
	}
	return name
}

// parentName returns the function that a .cold part was split from.
func parentName(name string) (string, bool) {
	if i := strings.LastIndex(name, ".cold"); i > 0 {
		if rest := name[i+len(".cold"):]; rest == "" || rest[0] == '.' && digits(rest[1:]) {
			return name[:i], true
		}
	}
	return "", false
}

// ownName is a variable's name without what the compiler puts around that of a
// function's own: gcc writes count.17, clang f.count or f.count.17. local says
// that there was something.
func ownName(name string) (own string, local bool) {
	base := baseName(name)
	if i := strings.LastIndexByte(base, '.'); i > 0 {
		return stripUnique(base[i+1:]), true
	}
	return base, base != name && stripUnique(name) == name
}

// sanitizer says that the section holds what gcc's sanitizer of undefined
// behaviour (CONFIG_UBSAN) reports a place of the source by, or a type in it. It has
// no symbols: -fdata-sections gives each a section, numbered through the object.
func sanitizer(section string) bool {
	return sanitizerPlace(section) || strings.HasPrefix(section, ".data..Lubsan_type")
}

// sanitizerPlace also matches clang's sections: the only writable data that it leaves unnamed are those of sanitizers.
func sanitizerPlace(section string) bool {
	return strings.HasPrefix(section, ".data..Lubsan_data") || strings.HasPrefix(section, ".data..L__unnamed_")
}

// Kinds of sections, by what a change in them means.
type sectionKind byte

const (
	kindIgnored  sectionKind = iota // not part of the running code, or rebuilt
	kindCode                        // functions
	kindData                        // variables and constants
	kindStrings                     // string literals
	kindConsts                      // merged constants
	kindTable                       // entries that belong to functions
	kindSupport                     // code that entries refer to
	kindRuntime                     // places in functions that boot writes a variable's value to
	kindRegistry                    // collected by the linker, read at boot or module load
	kindAuthor                      // what afloat-patch.h says to the builder
)

func kindOf(s *Section) sectionKind {
	switch {
	case s.Alloc() && forOthers(s.Name):
		return kindRegistry
	case !s.Alloc(), strings.HasPrefix(s.Name, ".discard."), strings.HasPrefix(s.Name, ".note"),
		s.Name == ".eh_frame", s.Name == ".orc_unwind", s.Name == ".orc_header", s.Name == ".printk_index",
		// Functions that nothing in one link reaches by a pointer, which boot closes to
		// such calls. objtool sees a single object here and cannot tell: all stay open.
		s.Name == ".ibt_endbr_seal",
		s.Type != 1 && s.Type != 8: // SHT_PROGBITS, SHT_NOBITS
		return kindIgnored
	case strings.HasPrefix(s.Name, authorPrefix):
		return kindAuthor
	case s.Name == ".altinstr_replacement", s.Name == ".altinstr_aux", s.Name == ".fixup", s.Name == refcountText:
		return kindSupport
	case runtimeConstants(s.Name):
		return kindRuntime
	case isTable(s.Name):
		return kindTable
	case s.Code():
		return kindCode
	case s.Flags&0x20 != 0 && s.EntSize == 1: // SHF_STRINGS
		return kindStrings
	case s.Flags&0x10 != 0 && s.EntSize > 0 && s.EntSize <= 64: // SHF_MERGE
		return kindConsts
	case dataName(s.Name):
		return kindData
	}
	return kindRegistry
}

// forOthers says that a section holds what the author says to kpatch-build, or to the
// kernel's own klp-build by include/linux/livepatch_helpers.h.
func forOthers(section string) bool {
	return strings.HasPrefix(section, ".kpatch.") || section == ".discard.klp_callback_ptrs"
}

// traceStrings holds the pointers that tracepoint_string() makes, each to one text.
const traceStrings = "__tracepoint_str"

func dataName(name string) bool {
	for _, prefix := range []string{".data", ".bss", ".rodata", ".init.data", ".init.rodata", ".exit.data", ".ref.data", ".ref.rodata",
		".cpuinit.data", ".meminit", ".lbss", ".ldata", ".lrodata"} {
		if rest, ok := strings.CutPrefix(name, prefix); ok && (rest == "" || rest[0] == '.') {
			return true
		}
	}
	return dynamicDebug(name) || name == traceStrings
}

// dynamicDebug reports whether a section holds the descriptors of pr_debug(). Up to 5.8 it is __verbose.
func dynamicDebug(name string) bool { return name == "__dyndbg" || name == "__verbose" }

// discarded says that a section's content is gone after boot or module load.
func discarded(name string) bool {
	return strings.HasPrefix(name, ".init.") || strings.HasPrefix(name, ".exit.") || strings.HasPrefix(name, ".initcall") ||
		strings.HasPrefix(name, ".exitcall") || strings.HasPrefix(name, ".con_initcall") || strings.HasPrefix(name, ".meminit")
}
