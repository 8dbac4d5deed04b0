package elfdiff

import (
	"bytes"
	"debug/elf"
	"maps"
	"slices"
	"strings"
)

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// exports says that a section holds what makes a symbol one that modules can use.
func exports(name string) bool {
	for _, prefix := range []string{"__ksymtab", "___ksymtab", "__kcrctab", "___kcrctab", ".export_symbol"} {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

// registryRefusal says what a changed registry means to its author.
func registryRefusal(name string, before, after []*Section) Refusal {
	r := Refusal{Class: ClassSection, Section: name}
	switch {
	case exports(name):
		r.Class, r.Why = ClassExport, "the exported symbols changed, and modules are linked against the old ones"
		r.Hint = "leave the exports as they are; new functions of a live patch need none"
	case forOthers(name):
		r.Class, r.Why = ClassAuthor, "it is a statement to another builder of live patches, which would have no effect here"
		r.Hint = "say the same in the words of afloat-patch.h: AFLOAT_CALLBACKS, AFLOAT_IGNORE_SECTION, AFLOAT_IGNORE_FUNCTION"
	case discarded(name), name == "__param", name == ".modinfo":
		r.Class, r.Why = ClassInit, "it is read only at boot or module load, which is over"
		r.Hint = "register from a callback that runs when the patch is applied (AFLOAT_CALLBACKS, AFLOAT_IGNORE_SECTION), or leave it to the next kernel"
	case strings.HasPrefix(name, ".pci_fixup_"):
		r.Class, r.Why = ClassInit, "it lists what runs when the kernel finds a device, and the running kernel has its list already"
		r.Hint = "leave it to the next kernel; what must happen to devices that are there belongs into a callback (AFLOAT_CALLBACKS, AFLOAT_IGNORE_SECTION)"
	case strings.Contains(name, "trace") || name == "_ftrace_events" || name == "__bpf_raw_tp_map":
		r.Why = "trace events changed, and the running kernel has registered the old ones"
		r.Hint = "leave trace events as they are; use pr_debug or printk in the patch"
	case name == "___srcu_struct_ptrs":
		r.Why = "it lists the static SRCU structures that the kernel prepares when the module loads, which is over"
		r.Hint = "define it as a plain `static struct srcu_struct`, and prepare it with init_srcu_struct() in a callback that runs before the patch is applied (AFLOAT_CALLBACKS)"
	case name == idSection:
		r.Why = "it lists types and functions by numbers that only the link of the whole kernel knows, and the running kernel has its own list"
		r.Hint = "leave the list as it is, and compare names or addresses in the changed functions"
	case strings.HasPrefix(name, ".text"):
		r.Class, r.Why = ClassAssembly, "assembler code outside of any C function changed"
		r.Hint = "leave the assembler code as it is"
	default:
		r.Why = "the section changed, and what reads it is not known"
		r.Hint = "leave what the section holds as it is"
	}
	if len(before) == 0 {
		r.Why += " (it is new)"
	}
	if len(after) == 0 {
		r.Why += " (it is gone)"
	}
	return r
}

// idSection holds zeros, and by its symbols' names what the kernel's link puts in their place.
const idSection = ".BTF_ids"

// idNames are what the numbers of such a section stand for: __BTF_ID__func__NAME__17, where 17 only tells them apart.
func idNames(s *Section) []string {
	if s.Name != idSection {
		return nil
	}
	var out []string
	for _, sym := range s.Symbols {
		out = append(out, strings.TrimRight(sym.Name, "0123456789"))
	}
	return out
}

const percpu = ".data..percpu"

// preparedAtBoot says that a section for data is one that vmlinux's link or boot
// treats in a way that no module's data get: shared with a hypervisor, left out of
// hibernation, at a fixed place. The compiler's own names have one dot; of those
// with two, which the kernel's sources choose, only the ones listed here are
// about alignment and speed alone.
func preparedAtBoot(name string) bool {
	rest, ok := strings.CutPrefix(name, percpu)
	if !ok {
		_, rest, ok = strings.Cut(strings.TrimPrefix(name, "."), "..")
		rest = ".." + rest
	}
	if !ok || rest == "" || sanitizer(name) {
		return false
	}
	switch rest {
	case "..once", "..do_once", "..unlikely", "..c_jump_table", "..read_mostly", "..cacheline_aligned", "..shared_aligned", "..page_aligned", readOnlyAfterInit, "..hot", "..cache_hot":
		return false
	}
	return !strings.HasPrefix(rest, "..L") // clang's names for what has none
}

// saidOnce says that a section holds the flags of warnings and messages that come once; since 6.13 it has two dots.
func saidOnce(section string) bool { return section == ".data.once" || section == ".data..once" }

// settled says what became of a variable's memory in the running kernel that the patched
// source does not expect; "" if it is as good as any.
func settled(o, n *node) string {
	was, is := o.section.Name, n.section.Name
	switch {
	case strings.HasPrefix(was, percpu) != strings.HasPrefix(is, percpu):
		if strings.HasPrefix(was, percpu) {
			return "is one for each CPU"
		}
		return "is one for all CPUs"
	case strings.HasSuffix(was, readOnlyAfterInit) && !strings.HasSuffix(is, readOnlyAfterInit) && n.section.Flags&elf.SHF_WRITE != 0:
		return "is read-only since boot"
	case was != is && preparedAtBoot(was):
		return "is in memory that boot prepared, " + was
	case was != is && preparedAtBoot(is):
		return "is not in memory that boot prepares, " + is
	}
	return ""
}

const readOnlyAfterInit = "..ro_after_init"

// maxRows of the exports of one object: far above those of the kernel's largest.
const maxRows = 1 << 14

// row is what an export section holds of one symbol.
type row struct {
	data []byte
	refs []ref
}

func (c *comparison) sameRow(o, n row) bool {
	return bytes.Equal(o.data, n.data) && slices.EqualFunc(o.refs, n.refs, c.sameRef)
}

// onlyAdds says that every export of before is among those of after, as it was.
// Modules were linked against those; none knows of what is new.
func (c *comparison) onlyAdds(before, after []*Section) bool {
	was, ok := c.orig.exportRows(before)
	is, known := c.patched.exportRows(after)
	for _, o := range was {
		i := slices.IndexFunc(is, func(n row) bool { return c.sameRow(o, n) })
		if i < 0 {
			return false
		}
		is = slices.Delete(is, i, i+1)
	}
	return ok && known && len(is) > 0
}

// settleExports leaves new exports out. Where there is nothing else, somebody
// wants just them.
func (k *inclusion) settleExports() {
	for _, r := range k.c.added {
		if len(k.chunks) == 0 {
			k.c.refuse(r)
			continue
		}
		k.c.diff.Notes = append(k.c.diff.Notes, "the new export in "+r.Section+" is left out: no module of the running kernel knows of it")
	}
}

// exportRows cuts export sections into what each holds up to the reference to
// its symbol; false if they cannot be cut. Up to 6.3 each symbol has a section
// of its own.
func (g *graph) exportRows(sections []*Section) (out []row, ok bool) {
	for _, s := range sections {
		start := uint64(0)
		for _, rel := range s.Relocs {
			end := rel.Offset + Width(rel.Type)
			if s.Data == nil || rel.Offset < start || end > s.Size || len(out) == maxRows {
				return nil, false
			}
			out = append(out, row{data: s.Data[start:end], refs: []ref{g.resolve(s, rel, start)}})
			start = end
		}
		if s.Data == nil {
			return nil, false
		}
		if start < s.Size {
			out = append(out, row{data: s.Data[start:]})
		}
	}
	return out, true
}
