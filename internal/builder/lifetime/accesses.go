package lifetime

import (
	"slices"
	"strings"
)

// datum is state that outlives a call: a struct member, a flag in one, or a variable of the file.
type datum struct {
	name  string
	owner string // the struct, if the source says which
}

// matches reports whether two data can be the same.
func (d datum) matches(o datum) bool {
	return d.name == o.name && (d.owner == o.owner || d.owner == "" || o.owner == "")
}

// access is one use of a datum. An update such as x++ counts only as a write.
type access struct {
	datum
	at      int
	write   bool
	clears  bool // it writes zero
	escapes bool // a call gets its address, and may read or write it
}

var (
	assignments = strings.Fields("= += -= *= /= %= |= &= ^= <<= >>= ++ --")
	// mutators are words in the names of calls that write through a pointer.
	mutators = strings.Fields("set clear inc dec add sub del move insert erase store assign replace xchg cmpxchg init INIT")
	copiers  = strings.Fields("memcpy memset memmove strcpy strncpy strscpy strlcpy snprintf ether_addr_copy")
)

// accesses returns the function's uses of data, in source order. It omits objects on the stack.
func (f *function) accesses() []access {
	if f.accessed != nil {
		return f.accessed
	}
	f.accessed = []access{}
	for i, w := range f.body {
		if !isName(w) || i+1 == len(f.body) || f.body[i+1] == "(" && !isMember(f.body, i) {
			continue
		}
		switch {
		case isMember(f.body, i):
			start := f.chainStart(i)
			if slices.Contains(f.body[start:i], "->") || f.file.variables[f.body[start]] {
				f.accessed = append(f.accessed, f.accessAt(start, i))
			}
		case upper(w):
		case f.file.variables[w] && !f.integers()[w] && f.pointers()[w] == "" && !slices.Contains(f.params, w):
			f.accessed = append(f.accessed, f.accessAt(i, i))
		}
	}
	return f.accessed
}

// accessAt classifies the use of the name at an index, in a chain of members that begins at start.
func (f *function) accessAt(start, at int) access {
	word := func(i int) string {
		if i < 0 || i >= len(f.body) {
			return ""
		}
		return f.body[i]
	}
	a := access{datum: datum{name: f.body[at]}, at: at}
	if start == at-2 {
		a.owner = f.pointers()[f.body[start]]
	}
	next := at + 1
	for word(next) == "[" || word(next) == "." { // a write to a part is a write to the whole
		if word(next) == "[" {
			next = closing(f.body, next) + 1
		} else {
			next += 2
		}
	}
	for start >= 0 && word(start) == ")" { // tcp_sk(sk)->x
		start = opening(f.body, start) - 1
	}
	if word(start-1) == "(" && word(start-2) == "&" { // &(a->b)
		start--
	}
	switch before := word(start - 1); {
	case word(next) == "->":
	case slices.Contains(assignments, word(next)), before == "++", before == "--":
		a.write = true
		a.clears = word(next) == "=" && word(next+2) == ";" && slices.Contains([]string{"0", "NULL", "false"}, word(next+1))
	case before == "(" && (slices.Contains(copiers, word(start-2)) || word(start-2) == "rcu_replace_pointer"):
		a.write = true
	case before == "&" && slices.Contains([]string{"(", ",", "="}, word(start-2)):
		c := f.within(at)
		a.write = c != nil && hasWord(c.name, mutators...)
		reads := c != nil && hasWord(c.name, "read", "test", "empty", "each", "first", "last")
		a.escapes = !a.write && !reads && word(at+1) != "["
	}
	return a
}

// flagAccesses returns where the function sets a named flag in an object, and where it tests one.
func (f *function) flagAccesses() (out []access) {
	for i, w := range f.body {
		if i < 2 || !isName(w) || !upper(w) {
			continue
		}
		sets, tests := f.setsFlag(i), f.body[i-1] == "&" && f.member(i-2) != ""
		if c := f.within(i); c != nil && hasWord(c.name, "bit", "flag", "flags") && hasArgument(*c, w) {
			sets = hasWord(c.name, "set", "assign")
			tests = hasWord(c.name, "test") || !hasWord(c.name, "set", "assign", "clear", "reset")
		}
		if tests {
			out = append(out, access{datum: datum{name: w}, at: i})
		}
		if sets {
			out = append(out, access{datum: datum{name: w}, at: i, write: true})
		}
	}
	return out
}
