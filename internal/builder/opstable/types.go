package opstable

import (
	"slices"
	"strings"
)

// match says whether an expression has the wanted type.
type match int

const (
	no     match = iota
	maybe        // its type is unknown
	likely       // it has the name of a global or a member of that type
	yes
)

// resolver recognizes the expressions that are one of some structs, or point to one.
type resolver struct {
	tags    []string
	globals map[string]bool     // by name, whether a variable or function has such a type
	members map[string][]string // the members of such a type, with the structs that have them
	aliases map[string]bool     // macros for those members, such as sk_prot
}

func newResolver(sources []*source, tags ...string) *resolver {
	r := &resolver{tags, map[string]bool{}, map[string][]string{}, map[string]bool{}}
	for _, s := range sources {
		for name, declarations := range s.declarations {
			for _, d := range declarations {
				wanted := slices.Contains(tags, d.tag)
				if d.global {
					r.globals[name] = r.globals[name] || wanted
				}
				if wanted {
					r.members[name] = append(r.members[name], d.owners...)
				}
			}
		}
	}
	for _, s := range sources {
		for i, t := range s.tokens {
			if s.member(i) && len(r.members[t.text]) > 0 && s.is(s.start(i)-2, "define") {
				r.aliases[s.text(s.start(i)-1)] = true
			}
		}
	}
	return r
}

// matches judges the expression that ends at a token.
func (r *resolver) matches(s *source, i int) match {
	switch {
	case s.is(i, "]"):
		return r.matches(s, s.opening(i)-1)
	case s.is(i, ")"):
		return r.matchesGroup(s, s.opening(i), i)
	case !s.word(i):
		return no
	case s.member(i):
		return r.matchesMember(s, i)
	case s.tagOf(i) != "":
		return r.matchesTag(s.tagOf(i))
	case r.globals[s.text(i)]:
		return likely
	}
	return maybe
}

func (r *resolver) matchesTag(tag string) match {
	if slices.Contains(r.tags, tag) {
		return yes
	}
	return no
}

// matchesGroup judges a call, a cast or an expression in parentheses.
func (r *resolver) matchesGroup(s *source, open, end int) match {
	switch {
	case s.word(open-1) && !transparent(s.text(open-1)):
		return r.matchesResult(s, open-1)
	case s.start(end-1) == open+1:
		return r.matches(s, end-1)
	case s.is(open+1, "(") && s.is(open+2, "struct"):
		return r.matchesTag(s.text(open + 3))
	}
	return max(maybe, r.matches(s, end-1))
}

// matchesResult judges the result of the function or macro at a token.
func (r *resolver) matchesResult(s *source, i int) match {
	switch wanted, declared := r.globals[s.text(i)]; {
	case !declared || s.member(i):
		return maybe
	case wanted:
		return yes
	}
	return no
}

func (r *resolver) matchesMember(s *source, i int) match {
	owners, owner := r.members[s.text(i)], s.tagOf(i-2)
	switch {
	case r.aliases[s.text(i)]:
		return yes
	case len(owners) == 0:
		return no
	case owner == "":
		return likely
	case slices.Contains(owners, owner):
		return yes
	}
	return no
}

// transparent reports whether a macro evaluates to its argument.
func transparent(macro string) bool {
	return macro == "READ_ONCE" || strings.HasPrefix(macro, "rcu_dereference")
}
