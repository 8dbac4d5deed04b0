package lifetime

import (
	"slices"
	"strings"
)

// step is a place in a function that changes how much of one resource is held.
type step struct {
	at       int
	outcomes []int // the possible changes; a called function may have several
}

// span is the lowest and highest balance with which a function can return.
type span struct{ low, high int }

// route is the state of one path through a function.
type route struct {
	held            int
	isTrue, isFalse uint8 // the tracked conditions whose value is known, one bit each
}

const (
	maxHeld     = 4 // a balance stops there, so that loops of gotos end
	maxTracked  = 6 // conditions; the number of routes grows exponentially with them
	maxNesting  = 200
	maxRepeated = 12 // nesting up to which an endless loop is followed twice
)

// walker follows all paths through a function, statement by statement.
type walker struct {
	*function
	steps             []step
	tracked           []string // conditions that guard a step; a path takes the same branch each time it tests one
	labels            map[string][]route
	exits             []route
	breaks, continues []route
	cases             []route // what enters the innermost switch
	hasDefault        bool
	nesting           int
	visit             func(from, to int, in []route) // if set, is called with the routes that reach each expression
}

// balance returns the span of balances over every exit of a function: returns of any value, and its end.
func (f *function) balance(steps []step) span { return f.walk(steps, nil) }

// walk is balance with a visitor, which may be nil.
func (f *function) walk(steps []step, visit func(from, to int, in []route)) span {
	if len(steps) == 0 {
		return span{}
	}
	w := &walker{function: f, steps: steps, labels: map[string][]route{}, visit: visit}
	w.track()
	for range 2 { // the second pass follows backward gotos
		w.leave(w.block(0, len(f.body), []route{{}}))
	}
	if len(w.exits) == 0 {
		return span{}
	}
	out := span{maxHeld, -maxHeld}
	for _, r := range w.exits {
		out = span{min(out.low, r.held), max(out.high, r.held)}
	}
	return out
}

func (w *walker) leave(routes []route) { w.exits = union(w.exits, routes) }

func union(lists ...[]route) []route {
	var out []route
	for _, r := range slices.Concat(lists...) {
		if !slices.Contains(out, r) {
			out = append(out, r)
		}
	}
	return out
}

// track chooses the conditions to remember, as in "if (x) get(); ... if (x) put();".
func (w *walker) track() {
	for i, word := range w.body {
		if word != "if" {
			continue
		}
		start := closing(w.body, i+1) + 1
		end := w.statementEnd(start)
		if start < end && len(w.stepsIn(start, end)) > 0 && !w.function.exits(start, end) && len(w.tracked) < maxTracked {
			if subject, _ := tested(w.body[i+1 : start]); !slices.Contains(subject, "(") && w.bit(subject) == 0 {
				w.tracked = append(w.tracked, strings.Join(subject, " "))
			}
		}
	}
	for _, s := range w.steps { // "p = NULL; ... put(p);" releases nothing
		p := w.released(s)
		if p != "" && w.bit([]string{p}) == 0 && len(w.tracked) < maxTracked && strings.Contains(strings.Join(w.body, " "), " "+p+" = NULL ") {
			w.tracked = append(w.tracked, p)
		}
	}
}

// released returns the variable that is the only argument of a release, or "".
func (w *walker) released(s step) string {
	if slices.Max(s.outcomes) < 0 && w.word(s.at+1) == "(" && isName(w.word(s.at+2)) && w.word(s.at+3) == ")" {
		return w.word(s.at + 2)
	}
	return ""
}

// bit returns the bit of a tracked condition, or 0.
func (w *walker) bit(subject []string) uint8 {
	return uint8(1 << (slices.Index(w.tracked, strings.Join(subject, " ")) + 1) >> 1)
}

func (w *walker) stepsIn(from, to int) []step {
	return slices.DeleteFunc(slices.Clone(w.steps), func(s step) bool { return s.at < from || s.at >= to })
}

func (w *walker) block(at, end int, in []route) []route {
	for at < end {
		at, in = w.statement(at, in)
	}
	return in
}

func (w *walker) word(at int) string {
	if at >= len(w.body) {
		return ""
	}
	return w.body[at]
}

// statement returns where the statement at a place ends, and the routes that reach its end.
func (w *walker) statement(at int, in []route) (end int, out []route) {
	w.nesting++
	defer func() { w.nesting-- }()
	word, head := w.word(at), at+1
	if w.word(at+1) == "(" {
		head = min(closing(w.body, at+1)+1, len(w.body))
	}
	switch {
	case word == "" || w.nesting > maxNesting:
		return len(w.body), in
	case word == "{":
		end = closing(w.body, at)
		return end + 1, w.block(at+1, end, in)
	case word == "}" || word == "else": // left over from a preprocessor conditional
		return at + 1, in
	case word == "if":
		yes, no := w.condition(at+1, head, in)
		return w.branches(head, yes, no)
	case word == "case" || word == "default":
		w.hasDefault = w.hasDefault || word == "default"
		return at + max(0, slices.Index(w.body[at:], ":")) + 1, union(in, w.cases)
	case isName(word) && w.word(at+1) == ":":
		return at + 2, union(in, w.labels[word])
	case word == "switch":
		return w.switchBody(head, w.expressionRoutes(at, head, in))
	case word == "do" || word == "for" || word == "while" ||
		head > at+1 && !keyword[word] && (w.word(head) == "{" || isName(w.word(head))): // list_for_each(...) and the like
		return w.loop(at, head, in)
	}
	return w.simple(at, in)
}

func (w *walker) branches(at int, yes, no []route) (end int, out []route) {
	end, yes = w.statement(at, yes)
	if w.word(end) == "else" {
		end, no = w.statement(end+1, no)
	}
	return end, union(yes, no)
}

// simple follows a statement that ends in a semicolon.
func (w *walker) simple(at int, in []route) (end int, out []route) {
	end = w.statementEnd(at)
	out = w.expressionRoutes(at, end, in)
	switch w.body[at] {
	case "return":
		w.leave(out)
	case "goto":
		w.labels[w.word(at+1)] = union(w.labels[w.word(at+1)], out)
	case "break":
		w.breaks = union(w.breaks, out)
	case "continue":
		w.continues = union(w.continues, out)
	default:
		return w.resultTest(at, end, in, out)
	}
	return end, nil
}

// resultTest follows "p = get(); if (!p) ...": the branch for failure holds nothing new.
// Declarations and other plain statements may stand between the two.
func (w *walker) resultTest(at, end int, failed, succeeded []route) (int, []route) {
	if !w.acquires(at, end) {
		return end, succeeded
	}
	test := end
	for isName(w.word(test)) && !keyword[w.word(test)] && w.word(test+1) != ":" && w.word(test+1) != ";" && w.word(w.statementEnd(test)-1) == ";" {
		test = w.statementEnd(test)
	}
	if w.word(test) != "if" || len(w.stepsIn(end, test)) > 0 {
		return end, succeeded
	}
	head := min(closing(w.body, test+1)+1, len(w.body))
	subject, negated := tested(w.body[test+1 : head])
	assigns := func(from, to int) bool {
		return strings.Contains(" "+strings.Join(w.body[from:to], " "), " "+strings.Join(subject, " ")+" = ")
	}
	if len(subject) == 0 || !assigns(at, end) || assigns(end, test) {
		return end, succeeded
	}
	failed, succeeded = w.expressionRoutes(end, test, failed), w.expressionRoutes(end, test, succeeded)
	tries := slices.ContainsFunc(w.stepsIn(at, end), func(s step) bool { return hasWord(w.body[s.at], "try", "trylock", "tryget", "zero") })
	if isErrno := w.integers()[subject[0]] && !tries || slices.Contains(w.body[test:head], "<"); isErrno == negated {
		return w.branches(head, succeeded, failed)
	}
	return w.branches(head, failed, succeeded)
}

// acquires reports whether a call between two places takes the resource, unless it fails.
func (w *walker) acquires(from, to int) bool {
	return slices.ContainsFunc(w.stepsIn(from, to), func(s step) bool { return isName(w.body[s.at]) && slices.Min(s.outcomes) > 0 })
}

func (w *walker) switchBody(at int, in []route) (end int, out []route) {
	cases, hasDefault, breaks := w.cases, w.hasDefault, w.breaks
	w.cases, w.hasDefault, w.breaks = in, false, nil
	end, out = w.statement(at, nil)
	if out = union(out, w.breaks); !w.hasDefault {
		out = union(out, in)
	}
	w.cases, w.hasDefault, w.breaks = cases, hasDefault, breaks
	return end, out
}

// loop follows the body once, so that a loop that takes and a loop that releases balance each other.
func (w *walker) loop(at, head int, in []route) (end int, out []route) {
	breaks, continues := w.breaks, w.continues
	w.breaks, w.continues = nil, nil
	in = w.expressionRoutes(at, head, in)
	end, out = w.statement(head, in)
	out = union(out, w.continues)
	if w.body[at] == "do" {
		at, head = end, w.statementEnd(end)
		end, in, out = head, nil, w.expressionRoutes(at, head, out)
	}
	switch strings.TrimSuffix(strings.Join(w.body[min(at, head):head], ""), ";") {
	case "for(;;)", "while(1)", "while(true)":
		if in != nil && w.nesting < maxRepeated {
			w.statement(head, out) // what one round keeps, the next can leave with
		}
		out = nil
	default:
		if len(out) == 0 {
			out = in // the body never reaches its end, so only a loop of no rounds does
		}
	}
	out = union(out, w.breaks)
	w.breaks, w.continues = breaks, continues
	return end, out
}

// expressionRoutes applies the steps and assignments between two places.
func (w *walker) expressionRoutes(from, to int, in []route) []route {
	if w.visit != nil {
		w.visit(from, to, in)
	}
	for _, s := range w.stepsIn(from, to) {
		var out []route
		pointer := w.bit([]string{w.released(s)})
		for _, r := range in {
			if r.isFalse&pointer != 0 {
				out = append(out, r)
				continue
			}
			for _, n := range s.outcomes {
				out = append(out, route{max(-maxHeld, min(r.held+n, maxHeld)), r.isTrue, r.isFalse})
			}
		}
		in = union(out)
	}
	for i := from + 1; i+1 < to; i++ {
		for n, condition := range w.tracked {
			if w.body[i] == "=" && slices.Contains(strings.Fields(condition), w.body[i-1]) {
				value := strings.Join(w.expression(i+1), "")
				flag := condition == w.body[i-1]
				in = know(in, 1<<n, flag && (value == "true" || value == "1"), flag && (value == "false" || value == "0" || value == "NULL"))
			} else if w.body[i] == condition && (w.body[i-1] == "&" && w.body[i+1] != "->" || i > 1 && strings.Contains(w.body[i-2], "for_each")) {
				in = know(in, 1<<n, false, false) // the call or the loop assigns it
			}
		}
	}
	return in
}

// know records the value of a tracked condition, or forgets it.
func know(in []route, bit uint8, isTrue, isFalse bool) []route {
	out := slices.Clone(in)
	for i := range out {
		r := &out[i]
		r.isTrue, r.isFalse = r.isTrue&^bit, r.isFalse&^bit
		if isTrue {
			r.isTrue |= bit
		} else if isFalse {
			r.isFalse |= bit
		}
	}
	return union(out)
}

// condition returns the routes on which the expression between two places is true, and those on which it is false.
func (w *walker) condition(from, to int, in []route) (yes, no []route) {
	for from < to && w.body[from] == "(" && closing(w.body, from) == to-1 {
		from, to = from+1, to-1
	}
	words := w.body[min(from, to):to]
	if i := operator(words, "||"); i >= 0 {
		first, rest := w.condition(from, from+i, in)
		yes, no = w.condition(from+i+1, to, rest)
		return union(first, yes), no
	}
	if i := operator(words, "&&"); i >= 0 {
		rest, first := w.condition(from, from+i, in)
		yes, no = w.condition(from+i+1, to, rest)
		return yes, union(first, no)
	}
	subject, negated := tested(words)
	yes = w.expressionRoutes(from, to, in)
	no = yes
	if bit := w.bit(subject); bit != 0 {
		yes = know(slices.DeleteFunc(slices.Clone(no), func(r route) bool { return r.isFalse&bit != 0 }), bit, true, false)
		no = know(slices.DeleteFunc(slices.Clone(no), func(r route) bool { return r.isTrue&bit != 0 }), bit, false, true)
	} else if w.acquires(from, to) && operator(subject, "<", ">", "<=", ">=", "==", "!=") < 0 && len(subject) > 0 {
		if no = in; slices.Contains(words, "<") || returnsErrno(subject[0], negated) {
			yes, no = no, yes
		}
	}
	if negated {
		return no, yes
	}
	return yes, no
}

// returnsErrno guesses whether a function whose result is tested returns 0 on success, not a pointer or true.
func returnsErrno(name string, negated bool) bool {
	return hasWord(name, "killable", "interruptible", "register", "request", "enable", "charge") ||
		!negated && !hasWord(name, "try", "trylock", "tryget", "maybe", "zero", "unless", "get", "grab", "igrab")
}

// tested reduces a condition to the value that it tests: "!p", "p == NULL" and "IS_ERR(p)" are p, negated; "err < 0" is err.
func tested(words []string) (subject []string, negated bool) {
	for {
		words = bare(words)
		n := len(words)
		switch {
		case n > 2 && slices.Contains([]string{"==", "!=", "<"}, words[n-2]) && (words[n-1] == "0" || words[n-1] == "NULL") && operator(words, "&&", "||") < 0:
			words, negated = words[:n-2], negated != (words[n-2] == "==")
		case n > 1 && words[0] == "!" && operator(words, "&&", "||") < 0:
			words, negated = words[1:], !negated
		case n > 3 && closing(words, 1) == n-1 && slices.Contains([]string{"likely", "unlikely", "WARN_ON", "WARN_ON_ONCE", "IS_ERR", "IS_ERR_OR_NULL"}, words[0]):
			words, negated = words[1:], negated != strings.HasPrefix(words[0], "IS_ERR")
		default:
			return words, negated
		}
	}
}
