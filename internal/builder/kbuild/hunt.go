package kbuild

import (
	"slices"
	"strings"
)

// hunt looks for names in texts: whole, or in parts that a macro joins.
type hunt struct {
	joins *joins
	ways  []way
	by    [][]int          // the ways that a part is in
	part  map[string][]int // the parts that a word is: itself, and what macros of this name join
	// lengths of the words that begin with a character, as bits; the last stands for all above.
	lengths [256]uint64
}

// way is what has to be there for a name.
type way struct {
	macro int  // the part that stands for the macros that join it; -1 for a whole name
	named bool // one of the macro's own words is in the name
	whole bool // words hold all of the name that the macro is given
	words []need
}

// need is a word that a name takes, and where it has to stand.
type need struct {
	part int
	as   place
}

// place is where a word stands, as bits. What a macro joins begins or ends an argument.
type place uint8

const (
	anywhere place = 1 << iota
	ends           // before a comma or )
	begins         // behind a comma or (
	handed         // in a call of what a macro is given
)

// newHunt is for names, which macros may put together.
func newHunt(names []string, j *joins) *hunt {
	h := &hunt{joins: j, part: map[string][]int{}}
	words := map[string]int{}
	word := func(w string) int {
		at, known := words[w]
		if !known {
			at = h.newPart(append(slices.Clone(j.aliases[w]), w))
			words[w] = at
		}
		return at
	}
	for _, n := range names {
		h.add(way{macro: -1, words: []need{{word(n), anywhere}}})
	}
	for _, k := range j.kinds {
		macro := -1
		for _, n := range names {
			for _, parts := range j.split(k.shape, n) {
				if macro < 0 {
					macro = h.newPart(k.macros)
				}
				w := way{macro: macro, whole: true}
				for i, part := range parts {
					w.whole = w.whole && k.shape[i].argument != anything
					if k.shape[i].argument == 0 || k.shape[i].argument == anything {
						w.named = w.named || k.shape[i].word != "" && strings.Trim(part, "_") != ""
						continue
					}
					as := begins
					if i == 0 {
						as = ends
					}
					w.words = append(w.words, need{word(part), as})
				}
				h.add(w)
			}
		}
	}
	return h
}

// newPart is met by any of the words.
func (h *hunt) newPart(words []string) int {
	at := len(h.by)
	h.by = append(h.by, nil)
	for _, w := range words {
		h.part[w] = append(h.part[w], at)
		h.lengths[w[0]] |= 1 << min(len(w), 63)
	}
	return at
}

func (h *hunt) add(w way) {
	for _, n := range w.words {
		h.by[n.part] = append(h.by[n.part], len(h.ways))
	}
	if w.named || w.macro >= 0 && len(w.words) == 0 {
		h.by[w.macro] = append(h.by[w.macro], len(h.ways))
	}
	h.ways = append(h.ways, w)
}

// sight is what a text has of what a hunt looks for.
type sight struct {
	places []place // by part
	seen   []int   // parts
	// joins: it may be handed the macro that joins its words. calls: a call is an argument.
	joins, calls bool
}

func (h *hunt) see(s *sight, word string, as place) {
	for _, p := range h.part[word] {
		if s.places[p] == 0 {
			s.seen = append(s.seen, p)
		}
		s.places[p] |= as
	}
}

// in says that a text may use one of the names.
func (h *hunt) in(text string) bool {
	s := sight{places: make([]place, len(h.by)), joins: true, calls: true} // also what stands in comments, which takes no time to tell
	for at := 0; at < len(text); {
		if !isWord(text[at]) {
			at++
			continue
		}
		begin := at
		for at < len(text) && isWord(text[at]) {
			at++
		}
		if h.lengths[text[begin]]&(1<<min(at-begin, 63)) != 0 {
			h.see(&s, text[begin:at], anywhere|ends|begins|handed)
		}
	}
	return h.made(&s)
}

// among says that some of the words make one of the names. Those of a macro may be joined by
// another that it is given.
func (h *hunt) among(words []string) bool {
	s := sight{places: make([]place, len(h.by))}
	define := len(words) > 2 && words[0] == "#" && words[1] == "define"
	var parameters []string // they stand for others
	if define {
		parameters = h.joins.parameters[words[2]]
		s.joins, words = h.joins.callers[words[2]], words[3:] // not its own name
	}
	call, depth := 0, 0 // depth of the parentheses of such a call
	var joiner []bool   // for each open parenthesis, whether it is that of a macro that joins
	for at, w := range words {
		as := anywhere
		switch {
		case w == "(":
			joiner = append(joiner, at > 0 && len(h.part[words[at-1]]) > 0)
			if depth++; call == 0 && s.joins && at > 0 && (slices.Contains(parameters, words[at-1]) || h.joins.callers[words[at-1]]) {
				call = depth
			}
		case w == ")":
			joiner = joiner[:max(0, len(joiner)-1)]
			if depth--; depth < call {
				call = 0
			}
		case call > 0:
			as |= handed
		}
		if at+1 < len(words) && strings.Contains(",)", words[at+1]) {
			as |= ends
		}
		if at > 0 && strings.Contains(",(", words[at-1]) {
			as |= begins
			s.calls = s.calls || !define && at+1 < len(words) && words[at+1] == "(" && isWord(w[0]) && w != "sizeof" && len(joiner) > 0 && joiner[len(joiner)-1]
		}
		if !slices.Contains(parameters, w) {
			h.see(&s, w, as)
		}
	}
	return h.made(&s)
}

func (h *hunt) made(s *sight) bool {
	return slices.ContainsFunc(s.seen, func(part int) bool {
		return slices.ContainsFunc(h.by[part], func(i int) bool { return h.ways[i].open(s) })
	})
}

// open says that all is there. Where the macro is, a call may make one of the words.
func (w way) open(s *sight) bool {
	macro := w.macro >= 0 && s.places[w.macro] != 0
	if w.macro >= 0 && !macro && !(s.joins && w.whole && len(w.words) > 0) {
		return false
	}
	missing := 0
	for _, n := range w.words {
		if p := s.places[n.part]; p&n.as == 0 || w.macro >= 0 && !macro && p&handed == 0 {
			missing++
		}
	}
	return missing == 0 || missing == 1 && macro && s.calls && w.named
}
