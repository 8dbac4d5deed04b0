package elfdiff

import "strings"

// settleExits decides about changed .exit code of the kernel itself, which nothing
// ever calls. It needs no word of the author's beside something that is carried.
func (k *inclusion) settleExits() {
	for _, n := range k.exits {
		if len(k.chunks) == 0 {
			k.c.refuse(k.bootRefusal(n))
			continue
		}
		k.c.diff.NextBoot = append(k.c.diff.NextBoot, k.later(n))
		k.c.diff.Notes = append(k.c.diff.Notes, n.name+" belongs to the kernel itself, which never calls its exit code: its change was left out")
	}
}

func (k *inclusion) later(n *node) Func {
	return Func{Name: n.pair.name, Size: n.size, Source: k.c.patched.object.declared(n.symbol), Original: n.pair.symbol}
}

// bootRefusal: boot code has run in its old form. Whatever it set up (the size of
// a cache's objects, a table's length, who is called) is as the old one wanted it,
// and patched code may count on the new one. No analysis of one object shows that
// it does not, so the author has to say so.
func (k *inclusion) bootRefusal(n *node) Refusal {
	r := Refusal{Class: ClassInit, Symbol: n.name, Section: n.section.Name, Source: k.c.patched.object.declared(n.symbol),
		Why:  "it runs only at boot, at module load or at unload",
		Hint: "leave this change out: it takes effect with the next kernel; what must happen now belongs into a callback (AFLOAT_CALLBACKS, AFLOAT_IGNORE_FUNCTION)"}
	if k.c.opts.BuiltIn {
		r.Why = "it ran at boot in its old form, and what it set up then is what patched code will meet"
		r.Hint = "leave this change out, or say with AFLOAT_IGNORE_FUNCTION why the rest works without it; what must happen now belongs into a callback (AFLOAT_CALLBACKS)"
	}
	return r
}

// neverCalled: .exit code of the kernel itself.
func (k *inclusion) neverCalled(n *node) bool {
	exit := func(s *Section) bool { return strings.HasPrefix(s.Name, ".exit.") }
	return k.c.opts.BuiltIn && n.pair != nil && exit(n.section) && exit(n.pair.section)
}

// bootOnly says that both versions of a function are thrown away after boot.
// Not so what .meminit holds: a kernel that can add memory keeps it.
func bootOnly(n *node) bool {
	return n.pair != nil && gone(n.section.Name) && gone(n.pair.section.Name)
}

func gone(section string) bool {
	return strings.HasPrefix(section, ".init.") || strings.HasPrefix(section, ".exit.")
}
