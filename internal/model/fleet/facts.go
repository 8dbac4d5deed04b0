package fleet

import (
	"iter"
	"maps"
	"slices"
	"strings"
)

// FactKeys are the names under which selectors match what a host reports about itself.
var FactKeys = [...]string{"host.os", "host.release", "host.arch", "host.kernel", "host.agent", "host.secure-boot", "host.reboot-needed", RoleFact}

// RoleFact and its values tell which host of a pair serves now. It is the only fact that a budget
// reads: a false claim changes the order within the host's group, never how many hosts are out.
const (
	RoleFact    = "host.role"
	RoleActive  = "active"
	RolePassive = "passive"
)

// Facts are the values of FactKeys, in that order. "" is unknown. None contains a line break.
type Facts [len(FactKeys)]string

// factsKey is no valid label key. Code that looks labels up by name, as budgets and failure
// domains do, therefore never sees a fact: a host's claim can only narrow a selection.
const factsKey = "\nfacts"

// StableFact reports whether a key names a fact that patching does not change.
func StableFact(key string) bool {
	return key == "host.os" || key == "host.release" || key == "host.arch"
}

// ChangingFact returns the first fact in the selector that is not stable, or "".
func (s Selector) ChangingFact() string {
	for _, t := range s.Terms() {
		if IsFact(t.Key) && !StableFact(t.Key) {
			return t.Key
		}
	}
	return ""
}

// IsFact reports whether a key names a fact.
func IsFact(key string) bool { return slices.Contains(FactKeys[:], key) }

// FactsOf reads the result of Facts.Map.
func FactsOf(m map[string]string) (f Facts) {
	for i, key := range FactKeys {
		f[i] = m[key]
	}
	return f
}

// Map returns the known facts by key.
func (f Facts) Map() map[string]string { return maps.Collect(Labels(nil).WithFacts(f).All()) }

// WithFacts returns the labels together with a host's facts, for selectors. It does not change l.
// The result must not be stored or printed: iterate over it with All.
func (l Labels) WithFacts(f Facts) Labels {
	if _, had := l[factsKey]; !had && f == (Facts{}) {
		return l
	}
	out := make(Labels, len(l)+1)
	maps.Copy(out, l)
	out[factsKey] = strings.Join(f[:], "\n")
	return out
}

// KeepStableFacts returns f with its unknown stable facts taken from l. An agent that has just started
// reports no facts for some seconds, and its host must not drop out of selections meanwhile.
func (l Labels) KeepStableFacts(f Facts) Facts {
	rest := l[factsKey]
	for i, key := range FactKeys {
		var known string
		known, rest, _ = strings.Cut(rest, "\n")
		if f[i] == "" && StableFact(key) {
			f[i] = known
		}
	}
	return f
}

// All yields the labels, then the known facts for which there is no label of the same name.
func (l Labels) All() iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		for key, value := range l {
			if key != factsKey && !yield(key, value) {
				return
			}
		}
		l.facts(yield)
	}
}

func (l Labels) facts(yield func(key, value string) bool) {
	rest := l[factsKey]
	for _, key := range FactKeys {
		var value string
		value, rest, _ = strings.Cut(rest, "\n")
		if _, labelled := l[key]; value != "" && !labelled && !yield(key, value) {
			return
		}
	}
}

// Fact returns the label of that name, or else the fact. ok is false if the host has neither.
func (l Labels) Fact(key string) (value string, ok bool) {
	if value, ok = l[key]; ok {
		return value, true
	}
	for k, v := range l.facts {
		if k == key {
			return v, true
		}
	}
	return "", false
}

// LabelsOnly returns the selector as one that treats the names of facts as ordinary labels.
func (s Selector) LabelsOnly() Selector {
	s.plain, s.long, s.facts = s.terms, needsOf(s.terms), nil
	return s
}

// withFacts moves the terms about facts out of the ordinary ones.
func (s Selector) withFacts() Selector {
	s.plain = nil
	for _, t := range s.terms {
		if !IsFact(t.Key) {
			s.plain = append(s.plain, t)
			continue
		}
		if s.facts == nil {
			s.facts = map[string]*need{}
		}
		if s.facts[t.Key] == nil {
			s.facts[t.Key] = &need{out: map[string]bool{}}
		}
		s.facts[t.Key].add(t)
	}
	s.long = needsOf(s.plain)
	return s
}

// matchesFacts reports whether all terms about facts hold. An unknown fact satisfies no term.
func (s Selector) matchesFacts(l Labels) bool {
	for key, need := range s.facts {
		if value, ok := l.Fact(key); !ok || !need.allows(value) {
			return false
		}
	}
	return true
}

// UsesFacts reports whether any term is about a fact.
func (s Selector) UsesFacts() bool { return s.facts != nil }

// LacksFacts reports whether a host matches the selector's labels, and is left out because a fact is unknown.
func (s Selector) LacksFacts(l Labels) bool {
	for key := range s.facts {
		if _, ok := l.Fact(key); !ok {
			return s.matchesLabels(l)
		}
	}
	return false
}
