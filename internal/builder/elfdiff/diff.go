package elfdiff

import (
	"cmp"
	"debug/elf"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// Options says what Compare cannot see in the objects.
type Options struct {
	// Sizes of special-section entries, from the kernel's types. Where a size is
	// 0, it is inferred from the strides of the section's relocations.
	Sizes kernel.Sizes
	// BuiltIn: the objects are linked into the kernel itself, not into a module.
	BuiltIn bool
	// Unhooked are global functions without an entry hook. A copy of each goes
	// along, and what calls it in this object is replaced: the caller of Compare
	// sees to it that this is done to every object that calls it.
	Unhooked []string
	// Private are global functions of which the live patch gets a private copy, see copyPrivate.
	// The caller checks that no other object calls them or takes their address.
	Private []string
	// Slots accepts changed function pointers in writable tables. The caller checks how the kernel uses them.
	Slots bool
	// SlotTable names a table, of any object of the live patch, that has a slot. It is "" if there is none.
	SlotTable string
	// Object is the path of the object file, and Target what it is linked into:
	// vmlinux or a module's name. They matter where a patch changes several objects.
	Object, Target string
	// IgnoreFunctions are left as they are, although they differ. The reason is the author's to give.
	IgnoreFunctions []string
}

// Diff is what a live patch must carry for one object file.
type Diff struct {
	// Changed functions exist in the running kernel and are replaced.
	Changed []Func `json:"changed"`
	// New functions come along because a changed one needs them.
	New []Func `json:"new"`
	// Data that comes along: new variables, and copies of what may be duplicated.
	Data []Datum `json:"data"`
	// Special counts the entries carried, by special section.
	Special map[string]int `json:"special"`
	// SymbolRefs are the symbols of the running kernel that the carried code refers to, by name.
	SymbolRefs []*SymbolRef `json:"klp"`
	// NextBoot are changed functions that only boot runs. The live patch does without
	// their change: the author says that the rest works without it, or nothing calls them at all.
	NextBoot []Func `json:"next_boot,omitempty"`
	// Unhooked are the global functions among those refused for want of an entry
	// hook: Options.Unhooked may help.
	Unhooked []string `json:"-"`
	// Slots are the function pointers that the live patch switches.
	Slots []*Slot `json:"-"`
	// Signatures are the global functions whose signatures change. AddTypes sets them.
	Signatures []Signature `json:"-"`
	// Private are the functions of Options.Private that were copied from this object.
	Private []string `json:"-"`
	// SupersededCallers are the original callers of each of Options.Private that patched code no longer runs.
	SupersededCallers map[string][]string `json:"-"`
	// OldCalls are the global symbols used by code that both patched and unpatched tasks may run.
	OldCalls []string `json:"-"`
	// Removed are the global functions that the patched source no longer has.
	Removed []string `json:"-"`
	// Resized are the functions that allocate more or less than they did.
	Resized []Resize `json:"-"`
	// Callbacks, States and Waivers are what the author says in afloat-patch.h's words, by line.
	Callbacks []Callbacks `json:"callbacks,omitempty"`
	States    []State     `json:"states,omitempty"`
	Waivers   []*Waiver   `json:"waivers,omitempty"`
	// Exposed are static symbols of the running kernel that are global in the patched
	// object, because others of the same patch use them.
	Exposed []*SymbolRef `json:"-"`

	renamed map[string]string

	object   string
	refersTo []*Diff // the objects whose static symbols this one needs
	needed   bool    // another object needs the place of a static symbol of this one

	// Refusals is empty if and only if the Diff may be linked.
	Refusals []Refusal `json:"refusals"`
	// Renames are the types that differ only in the names of members.
	Renames []Rename `json:"renames,omitempty"`
	// Notes are facts that a reviewer should know, as sentences.
	Notes []string `json:"notes,omitempty"`
	// Chunks is all that is carried, in an order that only depends on the input.
	Chunks []*Chunk `json:"-"`
	// Original is the object the running code was compiled from. Package proof
	// checks it and finds the address of its symbols.
	Original *Object `json:"-"`
}

// Empty says that the patched object does what the original does.
func (d *Diff) Empty() bool {
	return len(d.Changed) == 0 && len(d.Refusals) == 0 && len(d.Chunks) == 0 && !d.needed
}

// Acts reports whether the Diff changes the running kernel, and does not merely hold code for others.
func (d *Diff) Acts() bool { return len(d.Changed)+len(d.Callbacks)+len(d.Slots) > 0 }

// Renamed maps names of the running kernel to the patched object's, where those differ.
func (d *Diff) Renamed() map[string]string { return d.renamed }

// Func is a changed or new function.
type Func struct {
	Name string `json:"name"` // as the running kernel has it; for a new one, as the patched object has it
	Size uint64 `json:"size"` // of the patched code, bytes
	// Source is file:line of the patched function, if the object has DWARF.
	Source string `json:"source,omitempty"`
	// Weak: another object may define the function that really runs.
	Weak bool `json:"weak,omitempty"`
	// Original symbol; nil for a new function that is no copy of one that
	// cannot be redirected.
	Original *Symbol `json:"-"`
	// Code is the chunk that holds the patched function. It is another Diff's where the function moved.
	Code *Chunk `json:"-"`

	home *Diff // of the object that had the function, until Settle
}

// Datum is a variable or constant that comes along.
type Datum struct {
	Name    string `json:"name"`
	Section string `json:"section"`
	Size    uint64 `json:"size"`
	// Copy: the running kernel has its own instance, which this one does not share (__func__, __already_done ...).
	Copy bool `json:"copy,omitempty"`
}

// Chunk is a run of bytes that the live patch carries as a whole.
type Chunk struct {
	// Name is a symbol's name, or "" for literals and table entries.
	Name string
	// Section is where the linked module keeps it: .text, .rodata, __bug_table ...
	Section string
	Type    elf.SectionType // SHT_PROGBITS or SHT_NOBITS
	Flags   elf.SectionFlag
	Align   uint64 // a power of two, at least 1
	EntSize uint64 // bytes per entry for tables, else 0
	Size    uint64
	Data    []byte // nil for SHT_NOBITS
	Relocs  []SymbolReloc
	// Function says that Name is a function.
	Function bool
	// Global chunks resolve the undefined symbols of other objects of the same patch.
	Global bool
	// Entry is set for an entry of a special section: the function it belongs to.
	Entry *Chunk
}

// SymbolReloc is one relocation of a chunk.
type SymbolReloc struct {
	Offset uint64 // in the chunk
	Type   elf.R_X86_64
	Target Target
	// Addend as in the ELF file, counted from the start of the target.
	Addend int64
	// Known says that the running function refers to the target as well.
	Known bool
}

// Target is what a SymbolReloc points at. Exactly one field is set.
type Target struct {
	Chunk  *Chunk
	Symbol *SymbolRef
}

// SymbolRef is a symbol that the live patch refers to and does not carry.
type SymbolRef struct {
	Name string `json:"name"`
	// Defined by the original object; else it is undefined there and any
	// object, or the kernel's exports, may define it.
	Defined bool `json:"defined"`
	// Local to the original object: its name need not be unique in the kernel.
	Local bool `json:"local"`
	// Function rather than datum, as far as the object says.
	Function bool `json:"function,omitempty"`
	// Original is the symbol in the original object; nil if Defined is false
	// and only the patched object refers to it.
	Original *Symbol `json:"-"`
}

// Class says what kind of thing was refused.
type Class string

// The classes of refusals.
const (
	// ClassInit: code or data that is used only at boot or module load.
	ClassInit Class = "init"
	// ClassData: the initial value, size or kind of data that already exists.
	ClassData Class = "data"
	// ClassNoHook: a changed function that ftrace cannot redirect.
	ClassNoHook Class = "no-entry-hook"
	// ClassSection: a section whose meaning is not known here has changed or is needed.
	ClassSection Class = "section"
	// ClassGroup: section groups that differ.
	ClassGroup Class = "group"
	// ClassStaticLocal: static variables whose pairing cannot be proven.
	ClassStaticLocal Class = "static-local"
	// ClassSpecial: an entry of a special section that cannot be carried.
	ClassSpecial Class = "special"
	// ClassReference: a relocation whose target cannot be named.
	ClassReference Class = "reference"
	// ClassExport: exported symbols added, removed or moved.
	ClassExport Class = "export"
	// ClassAssembly: code outside of any C function.
	ClassAssembly Class = "assembly"
	// ClassJumpLabel and ClassStaticCall: keys that live in a module.
	ClassJumpLabel  Class = "jump-label"
	ClassStaticCall Class = "static-call"
	// ClassSymbol: a symbol that the running kernel does not have, or has more than once.
	ClassSymbol Class = "symbol"
	// ClassAddress: a function is gone whose address the running kernel may hold.
	ClassAddress Class = "address"
	// ClassUncalled: new code that nothing in the running kernel would call.
	ClassUncalled Class = "uncalled"
	// ClassProof: the original object is not the code that runs.
	ClassProof Class = "proof"
)

// Refusal is a reason why no live patch may be made, for people to act on.
type Refusal struct {
	Class Class `json:"class"`
	// Cause overrides the class's code where one class has several causes. Read it with Code.
	Cause   reason.Code `json:"-"`
	Symbol  string      `json:"symbol,omitempty"`
	Section string      `json:"section,omitempty"`
	Source  string      `json:"source,omitempty"` // file:line, if known
	Why     string      `json:"why"`
	Hint    string      `json:"hint"` // what the author can do
	// Diffs are the names of those that it is about, where a patch has several.
	Diffs []string `json:"diffs,omitempty"`
}

// String is one line: what, where and why.
func (r Refusal) String() string {
	where := cmp.Or(r.Symbol, r.Section)
	if r.Source != "" {
		where += " (" + r.Source + ")"
	}
	if len(r.Diffs) > 0 {
		where += " in " + strings.Join(r.Diffs, ", ")
	}
	return fmt.Sprintf("cannot live patch %s: %s", where, r.Why)
}

// OneEach sorts refusals, and keeps one of each.
func OneEach(refusals []Refusal) []Refusal {
	order := func(a, b Refusal) int {
		return cmp.Or(cmp.Compare(a.Class, b.Class), cmp.Compare(a.Symbol, b.Symbol), cmp.Compare(a.Section, b.Section), cmp.Compare(a.Why, b.Why))
	}
	slices.SortFunc(refusals, order)
	return slices.CompactFunc(refusals, func(a, b Refusal) bool { return order(a, b) == 0 })
}

// RefusedError carries refusals through an error return.
type RefusedError struct{ Refusals []Refusal }

// Error lists every refusal, one per line.
func (e *RefusedError) Error() string {
	lines := make([]string, len(e.Refusals))
	for i, r := range e.Refusals {
		lines[i] = r.String()
	}
	return strings.Join(lines, "\n")
}
