package ledger

import (
	"cmp"
	"debug/elf"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
)

// Kind says what differs.
type Kind string

// The kinds of differences.
const (
	Function Kind = "function"
	Variable Kind = "variable"
	Section  Kind = "section"
	File     Kind = "file"
	Hunk     Kind = "hunk" // of a touched file
)

// Fate says what became of a difference.
type Fate string

// The fates of differences.
const (
	Replaced Fate = "replaced" // running code is redirected to the patched one
	Carried  Fate = "carried"  // the live patch holds it, for what it replaces
	Waived   Fate = "waived"   // the author set it aside
	Left     Fate = "left"     // the running kernel needs nothing of it
	Refused  Fate = "refused"  // no live patch can bring it
	Lost     Fate = "lost"     // nothing explains it: the builder is wrong
)

// Entry is one difference that the patch makes, and what became of it.
type Entry struct {
	Object string `json:"object"` // path of the object file, or of a source without one
	Kind   Kind   `json:"kind"`
	Name   string `json:"name,omitempty"`
	Fate   Fate   `json:"fate"`
	Why    string `json:"why,omitempty"`
}

// Object is one object file of a patch.
type Object struct {
	Path          string
	Target        string // what it is linked into
	Before, After *elfdiff.Object
	// Diff gives the reasons: waivers, new names.
	Diff *elfdiff.Diff
}

// Replacement is a function of the running kernel that the live patch redirects.
type Replacement struct{ Target, Name string }

// Account lists every difference between the objects before and after, with what
// became of it in the live patch.
func Account(objects []Object, linked *Linked, replaced []Replacement) []Entry {
	a := account{linked: linked, replaced: map[Replacement]bool{}, left: map[string]bool{}}
	for _, r := range replaced {
		a.replaced[Replacement{r.Target, plain(r.Name)}] = true
	}
	before, after := make([][]thing, len(objects)), make([][]thing, len(objects))
	for i, o := range objects {
		before[i], after[i] = things(o.Before), things(o.After)
		for _, t := range before[i] {
			if !slices.ContainsFunc(after[i], func(x thing) bool { return x.name == t.name }) {
				a.left[t.name] = true
			}
		}
	}
	var out []Entry
	for i, o := range objects {
		out = append(out, a.object(o, before[i], after[i])...)
	}
	return out
}

// Unexplained are the entries that refuse a build.
func Unexplained(entries []Entry) []Entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return e.Fate != Lost })
}

type account struct {
	linked   *Linked
	replaced map[Replacement]bool
	left     map[string]bool // names that an object had and has no more
}

type key struct {
	kind Kind
	name string
}

func (a *account) object(o Object, before, after []thing) []Entry {
	was, is := group(before, o.Diff.Renamed()), group(after, nil)
	keys := slices.Collect(maps.Keys(was))
	for k := range is {
		if _, ok := was[k]; !ok {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, func(x, y key) int {
		return cmp.Or(strings.Compare(string(x.kind), string(y.kind)), strings.Compare(x.name, y.name))
	})
	var out []Entry
	for _, k := range keys {
		gone, fresh := subtract(was[k], is[k]), subtract(is[k], was[k])
		if len(gone)+len(fresh) == 0 {
			continue
		}
		e := Entry{Object: o.Path, Kind: k.kind, Name: k.name}
		e.Fate, e.Why = a.fate(o, gone, fresh)
		out = append(out, e)
	}
	return append(out, a.drawn(o, out)...)
}

// drawn are replaced functions that are the same by themselves: what they use is
// another one now.
func (a *account) drawn(o Object, listed []Entry) []Entry {
	var out []Entry
	for _, f := range o.Diff.Changed {
		name := plain(f.Name)
		known := slices.ContainsFunc(listed, func(e Entry) bool { return e.Kind == Function && whole(e.Name) == name })
		if !known && a.replaced[Replacement{o.Target, name}] {
			out = append(out, Entry{Object: o.Path, Kind: Function, Name: name, Fate: Replaced, Why: "a symbol that it uses was replaced"})
		}
	}
	return out
}

// group sorts things by name. What the builder says has a new name goes by that.
func group(list []thing, renamed map[string]string) map[key][]thing {
	out := map[key][]thing{}
	for _, t := range list {
		for from, to := range renamed {
			t.print = strings.ReplaceAll(t.print, " "+from+"+", " "+to+"+")
			t.print = strings.ReplaceAll(t.print, " "+from+"-", " "+to+"-")
		}
		k := key{t.kind, plain(t.name)}
		out[k] = append(out[k], t)
	}
	return out
}

// subtract returns the things of a that b has not.
func subtract(a, b []thing) []thing {
	rest := slices.Clone(b)
	var out []thing
	for _, t := range a {
		i := slices.IndexFunc(rest, func(x thing) bool { return x.print == t.print && x.section == t.section })
		if i < 0 {
			i = slices.IndexFunc(rest, func(x thing) bool { return x.print == t.print && boot(x.section) == boot(t.section) })
		}
		if i < 0 {
			out = append(out, t)
			continue
		}
		rest = slices.Delete(rest, i, i+1)
	}
	return out
}

// boot says that a section's content is gone after boot, or not there at all.
func boot(section string) bool {
	return strings.HasPrefix(section, ".init.") || strings.HasPrefix(section, ".exit.")
}

// fate of things of one name: gone ones only the original has, fresh ones only the patched object.
func (a *account) fate(o Object, gone, fresh []thing) (Fate, string) {
	any := slices.Concat(fresh, gone)[0]
	if why, ok := o.waived(any); ok {
		return Waived, why
	}
	if why, ok := o.refused(any); ok {
		return Refused, why
	}
	held := len(fresh) > 0 && !slices.ContainsFunc(fresh, func(t thing) bool { return !a.linked.holds(t) })
	switch {
	case !slices.ContainsFunc(slices.Concat(fresh, gone), func(t thing) bool { return !t.descriptive() }):
		return Left, "module metadata only; the live patch imports the namespaces that its own code needs"
	case any.kind == Section:
		return sectionFate(any, gone, fresh)
	case len(fresh) == 0:
		return a.removed(o, any)
	case any.kind == Function && a.replaced[Replacement{o.Target, plain(whole(any.name))}] && held:
		return Replaced, ""
	case a.switched(o, gone, fresh):
		return Replaced, "generated callbacks switch its changed function pointers"
	case held:
		return Carried, ""
	case slices.ContainsFunc(o.Diff.NextBoot, func(f elfdiff.Func) bool { return f.Name == whole(any.name) }):
		return Left, "__exit code in vmlinux never runs"
	case len(gone) == 0 && a.left[any.name]:
		return Left, "moved here; the running kernel's copy stays in use"
	case len(gone) == 0:
		return Left, "new, and not used by any replaced function"
	case any.section == "__dyndbg" || any.section == "__verbose" || strings.HasPrefix(plain(any.name), "__func__"):
		return Left, "used only in log messages"
	}
	return Lost, fmt.Sprintf("differs from the running kernel, but the live patch has no matching %s", any.kind)
}

// switched reports whether a variable differs only in pointers for which the live patch has a record.
func (a *account) switched(o Object, gone, fresh []thing) bool {
	if len(o.Diff.Slots) == 0 || len(gone) != 1 || len(fresh) != 1 || gone[0].kind != Variable {
		return false
	}
	rest := func(t thing) []string {
		return slices.DeleteFunc(strings.Split(t.print, "\n"), func(line string) bool {
			return slices.ContainsFunc(o.Diff.Slots, func(s *elfdiff.Slot) bool {
				return s.Table == gone[0].name && a.linked.names[plain(s.Record.Name)] && strings.HasPrefix(line, fmt.Sprintf("%d %d ", s.Offset, elf.R_X86_64_64))
			})
		})
	}
	return slices.Equal(rest(gone[0]), rest(fresh[0]))
}

func (a *account) removed(o Object, t thing) (Fate, string) {
	if a.replaced[Replacement{o.Target, plain(whole(t.name))}] {
		return Replaced, "superseded by its replacement"
	}
	return Left, "removed by the patch; stays in the running kernel for any remaining users"
}

func sectionFate(t thing, gone, fresh []thing) (Fate, string) {
	switch {
	case strings.Contains(t.name, "ksymtab") || strings.Contains(t.name, "kcrctab") || t.name == ".export_symbol":
		return Left, "the running kernel's exports do not change"
	case len(fresh) == 0 && !t.unnamedData():
		return Lost, "removed by the patch, but the running kernel has already read it"
	case t.unnamedData():
		return Left, "unnamed constants are included with the code that uses them"
	}
	return Lost, "changed by the patch, but the running kernel has already read it"
}

// descriptive reports whether a thing is a field of .modinfo that has no effect on the running kernel.
func (t thing) descriptive() bool {
	_, field, _ := strings.Cut(t.print, " ")
	return t.section == ".modinfo" && t.kind == Variable && elfdiff.Descriptive(field)
}

func (t thing) unnamedData() bool {
	return strings.HasPrefix(t.name, ".rodata") || strings.HasPrefix(t.name, ".data") || strings.HasPrefix(t.name, ".bss")
}

// waived finds the author's word on a thing.
func (o Object) waived(t thing) (string, bool) {
	for _, w := range o.Diff.Waivers {
		of := map[Kind]elfdiff.WaiverKind{Function: elfdiff.IgnoreFunction, Variable: elfdiff.IgnoreData, Section: elfdiff.IgnoreSection}[t.kind]
		if w.Kind == of && (w.Of == t.name || w.Of == whole(t.name) || slices.Contains(t.aliases, w.Of)) || w.Kind == elfdiff.IgnoreSection && w.Of == t.section {
			return w.Reason, true
		}
	}
	return "", false
}

func (o Object) refused(t thing) (string, bool) {
	for _, r := range o.Diff.Refusals {
		if r.Symbol == t.name || r.Symbol == whole(t.name) || t.kind == Section && r.Section == t.name {
			return r.Why, true
		}
	}
	return "", false
}
