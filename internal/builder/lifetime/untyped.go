package lifetime

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Some places have no type that says what is in them, such as private_data of an open file: one
// function leaves something there, and another takes it for what it believes it to be. A compiler
// does not notice where only one version of the two changes its mind.

// What may be in such a place beside a structure.
const (
	nothing   = "nothing"
	number    = "a number"
	something = "a pointer" // to what, the text does not say
)

const leaveAlike = "keep storing the same type there; if neither version reads the value, or both handle either type"

// untyped finds functions that leave something else in such places than before, or take what is
// there for something else. The sign is sure only where the place is known to be untyped and a store changes.
func (p *pair) untyped(all []*pair) (sure []Finding, unsure []Doubt) {
	report := func(c changedFunction, d difference, certain bool, why string) {
		if renamed(all, d.before, d.now) {
			return
		}
		if why = fmt.Sprintf(why, d.now, d.place, d.before); certain && slot().MatchString(d.place) {
			sure = append(sure, Finding{p.path, c.name, why, leaveAlike, false})
		} else {
			unsure = append(unsure, Doubt{p.path, c.name, why})
		}
	}
	for _, c := range changedFunctions([]*pair{p}) {
		for _, d := range differences(c.was.leaves(c.was.kindOf), c.is.leaves(c.is.kindOf)) {
			report(c, d, true, "the function stores %s in %s, where the old code stored %s: objects that stay open across an apply or revert hold the wrong type")
		}
		for _, d := range differences(c.was.takes(), c.is.takes()) {
			stores := otherFunction(all, nil, func(o changedFunction) bool { return !maps.Equal(o.was.slots(), o.is.slots()) })
			report(c, d, stores != "", "the function reads %[2]s as %[1]s, where the old code read it as %[3]s: existing objects still hold the old type")
		}
	}
	return sure, unsure
}

// renamed reports whether the patch gives a structure another name and leaves its members as they are.
func renamed(all []*pair, from, to string) bool {
	return slices.ContainsFunc(all, func(p *pair) bool {
		was, is := p.before.source.structures, p.after.source.structures
		return was[from] != "" && is[from] == "" && strings.ReplaceAll(was[from], from, to) == is[to]
	})
}

// slot matches the places in which the kernel keeps a value for a driver or file system.
var slot = lazy.Regexp(`\b(` + strings.Join(private, "|") + `|args\[\w+\])$|(?i:pde_data|get_drvdata)\(|^argument \d+ of \w*(create|open|irq|data|inode)`)

// slots returns the expressions that a function stores in such places.
func (f *function) slots() places {
	out := f.leaves(func(words []string) string { return spelled(words) + f.kindOf(words) })
	maps.DeleteFunc(out, func(place, _ string) bool { return !slot().MatchString(place) })
	return out
}

// places says what is in each; "" where it is not always the same.
type places map[string]string

func (p places) add(place, kind string) {
	if known, seen := p[place]; seen && known != kind {
		kind = ""
	}
	p[place] = kind
}

type difference struct{ place, before, now string }

func differences(was, is places) []difference {
	var out []difference
	for _, place := range slices.Sorted(maps.Keys(is)) {
		before, now := was[place], is[place]
		if before == now || before == "" || now == "" || before == nothing && now == number || before == number && now == nothing {
			continue
		}
		if before == nothing || now == nothing || before != something && now != something {
			out = append(out, difference{place, before, now})
		}
	}
	return out
}

// leaves says what a function leaves in members, and with others that keep it.
func (f *function) leaves(describe func(value []string) string) places {
	out := places{}
	for i, w := range f.body {
		m := f.member(i)
		if m == "" || i+2 >= len(f.body) || f.body[i+1] != "=" {
			continue
		}
		if kind := describe(f.expression(i + 2)); w == "private_data" || w == "private" || w == "i_private" || w == "s_fs_info" || w == "driver_data" {
			out.add(w, kind)
		} else if kind != nothing && kind != something {
			out.add(spelled(f.body[f.chainStart(i):i+1]), kind)
		}
	}
	for _, c := range f.calls() {
		if !keepsData(c.name) {
			continue
		}
		for i, arg := range c.args {
			if strings.Contains(c.name, "idr_alloc") && i != 1 {
				continue // the others are numbers: where to look for a free one
			}
			out.add(fmt.Sprintf("argument %d of %s()", i+1, c.name), describe(arg))
		}
	}
	return out
}

var spacing = strings.NewReplacer(",\x00", ", ", "struct\x00", "struct ", "\x00", "")

// spelled is an expression as one would write it.
func spelled(words []string) string {
	return spacing.Replace(strings.Join(words, "\x00"))
}

// keepsData says that a function keeps a pointer that it is given, for whoever it calls later.
func keepsData(name string) bool {
	return slices.ContainsFunc([]string{"create_data", "create_single_data", "create_seq_private", "single_open", "debugfs_create_file", "request_irq",
		"request_threaded_irq", "set_drvdata", "idr_alloc", "idr_replace", "xa_store", "radix_tree_insert", "set_handler_data", "set_chip_data", "anon_inode_get"},
		func(part string) bool { return strings.Contains(name, part) })
}

// takes says what a function takes the values of expressions for.
func (f *function) takes() places {
	out := places{}
	for _, a := range f.assigned() {
		kind := f.pointers()[a.to]
		if kind == "" && f.integers()[a.to] {
			kind = number
		}
		from, _, _ := uncast(a.value)
		if kind != "" && fromOthers(from, kind) {
			out.add(spelled(from), kind)
		}
	}
	for i := range f.body { // as in find((long)m->private)
		if from, to, whole := uncast(f.body[i:]); whole && to == number && f.body[i] == "(" {
			if from = from[:chainEnd(from)]; fromOthers(from, to) {
				out.add(spelled(from), to)
			}
		}
	}
	return out
}

// fromOthers reports whether an expression may give what other code has stored: a slot, a member or a parameter.
// The compiler checks the result of any other call. A number must come from a member to count.
func fromOthers(from []string, kind string) bool {
	return len(from) > 0 && chainEnd(from) == len(from) && from[0] != "NULL" &&
		(slot().MatchString(spelled(from)) || !slices.Contains(from, "(") && (kind != number || slices.Contains(from, "->")))
}

// chainStart is where an expression like a->b[2].c begins, of which one word is the last.
func (f *function) chainStart(at int) int {
	for {
		for at > 0 && f.body[at] == "]" {
			at = opening(f.body, at) - 1
		}
		if at < 2 || !isMember(f.body, at) {
			return max(at, 0)
		}
		at -= 2
	}
}

// chainEnd is where such an expression ends, or the call, with which words begin.
func chainEnd(words []string) int {
	at := 0
	for at < len(words) && isName(words[at]) {
		at++
		for at < len(words) && (words[at] == "(" || words[at] == "[") {
			at = closing(words, at) + 1
		}
		if at >= len(words) || words[at] != "->" && words[at] != "." {
			break
		}
		at++
	}
	return min(at, len(words))
}

// kindOf says what an expression gives.
func (f *function) kindOf(words []string) string {
	if len(words) == 1 && f.pointers()[words[0]] == "" && !f.integers()[words[0]] { // void *p = value;
		if values := slices.DeleteFunc(slices.Clone(f.assigned()), func(a assigned) bool { return a.to != words[0] }); len(values) == 1 {
			words = values[0].value
		}
	}
	words, to, _ := uncast(words)
	switch {
	case to != "" && to != number && to != something:
		return to
	case slices.Contains(words, "?"):
		return ""
	case len(words) == 1 && (words[0] == "NULL" || words[0] == "0"):
		return nothing
	case len(words) == 1 && f.pointers()[words[0]] != "":
		return f.pointers()[words[0]]
	case to == number, len(words) == 1 && (f.integers()[words[0]] || words[0] != "" && words[0][0] <= '9' || upper(words[0])), slices.ContainsFunc(words, upper) && slices.Contains(words, "|"):
		return number
	}
	return something
}

// uncast takes casts off an expression, and says to what the innermost one was that tells more
// than that it is a pointer; whole is false where there was none.
func uncast(words []string) (rest []string, to string, whole bool) {
	for len(words) > 0 && words[0] == "(" {
		end := closing(words, 0)
		kind := castTo(words[1:max(1, min(end, len(words)))])
		if kind == "" || end+1 >= len(words) {
			break
		}
		if words, whole = words[end+1:], true; kind != something || to == "" {
			to = kind
		}
	}
	return words, to, whole
}

// castTo is what the words between brackets make a cast to; "" if they are none.
func castTo(words []string) string {
	if len(words) == 0 {
		return ""
	}
	if words[len(words)-1] == "*" {
		if (words[0] == "struct" || words[0] == "union") && len(words) == 3 {
			return words[0] + " " + words[1]
		}
		return something
	}
	if slices.ContainsFunc(words, func(w string) bool { return !integer(w) }) {
		return ""
	}
	return number
}

func integer(w string) bool {
	return slices.Contains(integerTypes, strings.TrimPrefix(w, "__"))
}

var integerTypes = strings.Fields("int long unsigned short size_t ssize_t loff_t uintptr_t pid_t u8 u16 u32 u64 s8 s16 s32 s64 uint32_t uint64_t")

// integers are the function's parameters and variables that are numbers.
func (f *function) integers() map[string]bool {
	if f.numbers != nil {
		return f.numbers
	}
	f.numbers = map[string]bool{}
	for n, words := range [][]string{f.head, f.body} {
		of, value := false, false
		for i, w := range words {
			switch {
			case integer(w):
				of, value = true, false
			case w == ";", w == "{", w == "(", w == ")", w == "," && n == 0:
				of, value = false, false
			case w == "=", w == ",":
				value = w == "="
			case of && !value && isName(w) && words[i-1] != "*":
				f.numbers[w] = true
			}
		}
	}
	return f.numbers
}
