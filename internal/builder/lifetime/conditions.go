package lifetime

import "slices"

// conditions says of each word of a function how many conditions must hold for the code to come there:
// those around it, and those that end the function before.
func (f *function) conditions() []int {
	if f.conditional != nil {
		return f.conditional
	}
	out := make([]int, len(f.body)+1)
	add := func(from, to int) {
		for i := from; i < min(to, len(out)); i++ {
			out[i]++
		}
	}
	for i, w := range f.body {
		if w != "if" || i+1 >= len(f.body) {
			continue
		}
		start := closing(f.body, i+1) + 1
		end := f.statementEnd(start)
		add(start, end)
		if end < len(f.body) && f.body[end] == "else" {
			add(end, f.statementEnd(end+1))
		} else if f.exits(start, end) {
			add(end, len(f.body))
		}
	}
	f.conditional = out
	return out
}

// statementEnd is the place behind the statement or block that begins at one.
func (f *function) statementEnd(at int) int {
	if at >= len(f.body) {
		return len(f.body)
	}
	if f.body[at] == "{" {
		return min(closing(f.body, at)+1, len(f.body))
	}
	for i := at; i < len(f.body); i++ {
		switch f.body[i] {
		case "(", "[", "{":
			i = closing(f.body, i)
		case ";":
			return i + 1
		}
	}
	return len(f.body)
}

// exits says that the last statement between two places leaves the function, or the code around it.
func (f *function) exits(from, to int) bool {
	end := min(to, len(f.body)) - 1
	if end > from && f.body[end] == "}" {
		end--
	}
	for i := end - 1; i >= from; i-- {
		switch w := f.body[i]; {
		case w == ";" || w == "{" || w == "}":
			return false
		case w == "return" || w == "goto" || w == "continue" || w == "break":
			return i == from || f.body[i-1] != ")" && f.body[i-1] != "else"
		}
	}
	return false
}

// fewest is the least number of conditions under which a function uses a member; false if it does not.
func (f *function) fewest(member string) (int, bool) {
	least, found := 0, false
	for i, w := range f.body {
		if w != member || f.member(i) == "" || f.filled(i) != "" || i+1 < len(f.body) && f.body[i+1] == "=" {
			continue
		}
		if n := f.conditions()[i]; !found || n < least {
			least, found = n, true
		}
	}
	return least, found
}

// within is the call whose brackets are the closest around a place; nil if there is none.
func (f *function) within(at int) *call {
	calls := f.calls()
	for i := range slices.Backward(calls) {
		if c := &calls[i]; c.at < at && at < c.end {
			return c
		}
	}
	return nil
}
