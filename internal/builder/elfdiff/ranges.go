package elfdiff

import (
	"fmt"
	"slices"
)

// textRange is the section that the source puts a function into, where the kernel goes by
// that: what is in it is closed to probes, or counts as idle. "" for ordinary code, whose
// section is the compiler's choice.
func textRange(section string) string {
	named := []string{".kprobes.text", ".noinstr.text", ".entry.text", ".cpuidle.text", ".irqentry.text", ".softirqentry.text", ".sched.text", ".spinlock.text"}
	if slices.Contains(named, section) {
		return section
	}
	return ""
}

// leavesRange says that a function becomes ordinary code, as all of a live patch is.
func (n *node) leavesRange() bool {
	return textRange(n.pair.section.Name) != "" && textRange(n.section.Name) == ""
}

// checkRanges refuses functions of which nothing changes but that the kernel is to treat
// them in another way: where those are was settled by its link.
func (c *comparison) checkRanges() {
	for _, n := range c.patched.nodes {
		if !n.subject() || n.pair == nil || discarded(n.section.Name) || discarded(n.pair.section.Name) {
			continue
		}
		is := textRange(n.section.Name)
		switch {
		case is == "" || is == textRange(n.pair.section.Name) || c.ignored(n):
		case n.status == same:
			c.refuse(Refusal{Class: ClassSection, Symbol: n.name, Section: is, Source: c.patched.object.declared(n.symbol),
				Why:  "it moves to " + is + ", and which functions are there was settled when the running kernel was linked",
				Hint: "leave its attribute as it is, or say with AFLOAT_IGNORE_FUNCTION why the function may stay where it is"})
		default:
			c.diff.Notes = append(c.diff.Notes, fmt.Sprintf("%s is to be in %s, and the live patch has it among ordinary code", n.name, is))
		}
	}
}
