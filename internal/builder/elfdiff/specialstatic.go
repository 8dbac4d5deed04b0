package elfdiff

import (
	"debug/elf"
	"strings"
)

// markSpecialStatics finds the data of which a fresh copy serves the patched code as well
// as the running kernel's own: lock classes, once-only flags, rate limits, names
// of functions, tables of the compiler.
func (g *graph) markSpecialStatics() {
	for _, n := range g.nodes {
		if n.symbol != nil && n.kind != kindCode {
			n.specialStatic = g.specialStatic(n)
			n.blank = bookkeeping(n.section.Name) || n.specialStatic && strings.HasPrefix(n.name, "_entry.")
		}
	}
}

// bookkeeping sections hold what the kernel keeps about its messages: it changes
// at run time, or has a line number, so it does not count in a comparison. The
// text of a message is an argument of its function as well.
func bookkeeping(section string) bool { return dynamicDebug(section) || section == ".printk_index" }

// indexed describes a message for .printk_index.
const indexed = "struct pi_entry"

// specialStatic goes by what the datum is: anybody may call a variable of his own __key.
// What cannot be written is copied if its content is the same.
func (g *graph) specialStatic(n *node) bool {
	section, writable := n.section.Name, n.section.Flags&elf.SHF_WRITE != 0
	own, local := ownName(n.name)
	switch {
	case bookkeeping(section), sanitizer(section), saidOnce(section), section == traceStrings:
		return true
	case strings.HasPrefix(n.name, ".L"): // clang's constants
		return !writable
	case g.ownTable(n):
		return true
	case !local:
		return false
	}
	switch own {
	case "__func__", "__FUNCTION__", "__PRETTY_FUNCTION__":
		return !writable
	case "CSWTCH", "__msg": // gcc's tables, and NL_SET_ERR_MSG()
		return n.value()
	case "__key", "_key": // of locks, and in regmap_init()
		return n.size == 0 || g.kind(n) == "struct lock_class_key" || g.kind(n) == "" && own == "__key" && n.data == nil // without debug information, the name must do
	case "_rs": // printk_ratelimited()
		return g.kind(n) == "struct ratelimit_state"
	case "__warned": // RCU_LOCKDEP_WARN()
		return section == ".data.unlikely" && g.kind(n) == "_Bool"
	case "_entry": // of the index that .printk_index lists
		return g.kind(n) == indexed
	}
	return false
}

// kind is the type of a variable, "" if that is not known.
func (g *graph) kind(n *node) string {
	d, _ := g.object.declaration(n.symbol)
	return d.kind
}
