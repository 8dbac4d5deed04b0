package main

import (
	"debug/elf"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/kernel"
)

// looker tells whether functions are the same.
type looker struct {
	// addresses of the kernel's symbols by plain name: a live patch may say where something
	// is by its distance from another symbol.
	addresses map[string][]uint64
}

func newLooker(symbols []kernel.Symbol) *looker {
	l := &looker{addresses: map[string][]uint64{}}
	for _, s := range symbols {
		l.addresses[plain(s.Name)] = append(l.addresses[plain(s.Name)], s.Addr)
	}
	return l
}

func (l *looker) same(a, b function) bool {
	return slices.EqualFunc(a.lines, b.lines, func(x, y line) bool {
		return x.text == y.text && slices.EqualFunc(x.refs, y.refs, l.leadsTo)
	})
}

func (l *looker) leadsTo(a, b reference) bool {
	if a == b || a.name != "" && a.name == b.name && a.offset == b.offset && a.kind == b.kind {
		return true
	}
	if a.kind != b.kind || a.name == "" || b.name == "" {
		either := strings.HasPrefix(a.text, b.text) || strings.HasPrefix(b.text, a.text)
		return a.kind == b.kind && a.open && b.open && a.text != "" && b.text != "" && either
	}
	return slices.ContainsFunc(l.addresses[a.name], func(x uint64) bool {
		return slices.ContainsFunc(l.addresses[b.name], func(y uint64) bool { return int64(x)+a.offset == int64(y)+b.offset })
	})
}

// clones finds functions of which the compiler makes a variant in one version only, such as
// work.constprop for work: in the kernel it takes the place of the function.
func clones(before, after *object) map[string]string {
	out := map[string]string{}
	for name := range after.functions {
		base, variant, _ := strings.Cut(name, ".")
		if variant != "" && variant != "cold" && before.functions[name] == nil && before.functions[base] != nil && after.functions[base] == nil {
			out[strings.TrimSuffix(name, ".cold")] = base
		}
	}
	return out
}

// aliases finds constants of one content that the compiler has made one of: any of the names will do.
func aliases(o *object) map[string]string {
	type place struct {
		section elf.SectionIndex
		at      uint64
	}
	first, out := map[place]string{}, map[string]string{}
	for _, s := range o.symbols {
		if name, at := plain(s.Name), (place{s.Section, s.Value}); elf.ST_TYPE(s.Info) == elf.STT_OBJECT && s.Section < elf.SHN_LORESERVE {
			if first[at] == "" {
				first[at] = name
			} else if first[at] != name {
				out[name] = first[at]
			}
		}
	}
	return out
}

// rename gives functions other names, wherever they stand.
func (o *object) rename(names map[string]string) {
	to := func(name string) string {
		whole, part, cold := strings.Cut(name, ".cold")
		if names[whole] == "" {
			return name
		}
		if cold {
			part = ".cold" + part
		}
		return names[whole] + part
	}
	functions := map[string][]function{}
	for name, list := range o.functions {
		for _, f := range list {
			for i := range f.lines {
				for j := range f.lines[i].refs {
					f.lines[i].refs[j].name = to(f.lines[i].refs[j].name)
				}
			}
		}
		functions[to(name)] = append(functions[to(name)], list...)
	}
	o.functions = functions
}

// changed lists the functions of after that before has not, or not so, by name.
func (l *looker) changed(before, after *object) map[string][]function {
	out := map[string][]function{}
	for name, functions := range after.functions {
		for _, f := range functions {
			if !slices.ContainsFunc(before.functions[name], func(was function) bool { return l.same(was, f) }) {
				f.was = l.difference(f, before.functions[name])
				out[name] = append(out[name], f)
			}
		}
	}
	return out
}

// verdict on one changed function.
type verdict string

const (
	there   verdict = "there"
	waived  verdict = "waived" // code of boot, which the bundle names
	missing verdict = "missing"
	differs verdict = "differs"
)

// find looks for a changed function in a live patch.
func (l *looker) find(name string, f function, patch *object, waivers []string) verdict {
	if slices.ContainsFunc(patch.functions[name], func(p function) bool { return l.same(f, p) }) {
		return there
	}
	if len(patch.functions[name]) > 0 {
		return differs
	}
	if slices.ContainsFunc(waivers, func(w string) bool { return plain(strings.Trim(w, "`")) == name }) {
		return waived
	}
	return missing
}

// difference is the first instruction that a function has otherwise in a live patch.
func (l *looker) difference(f function, patch []function) string {
	for _, p := range patch {
		for i := range max(len(f.lines), len(p.lines)) {
			switch {
			case i >= len(f.lines) || i >= len(p.lines):
				return fmt.Sprintf("%d instructions instead of %d", len(p.lines), len(f.lines))
			case f.lines[i].text != p.lines[i].text || !slices.EqualFunc(f.lines[i].refs, p.lines[i].refs, l.leadsTo):
				return fmt.Sprintf("%+v instead of %+v", p.lines[i], f.lines[i])
			}
		}
	}
	return ""
}
