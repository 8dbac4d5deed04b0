package fleet

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// TestNarrows: whatever labels a host has, a narrower selector takes it only if the wider one does.
func TestNarrows(t *testing.T) {
	terms := []string{"a=1", "a=2", "a in (1,2)", "a!=1", "a notin (1,2)", "a notin (1,2,3)", "a", "!a", "b=1", "b", "!b", "b!=1"}
	rng := rand.New(rand.NewPCG(1, 2))
	selector := func() Selector {
		var some []string
		for range rng.IntN(4) {
			some = append(some, terms[rng.IntN(len(terms))])
		}
		s, err := ParseSelector(strings.Join(some, ","))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	narrower := 0
	for range 20000 {
		one, other := selector(), selector()
		if !one.Narrows(other) {
			continue
		}
		narrower++
		for _, l := range []Labels{{}, {"a": "1"}, {"a": "2"}, {"a": "3"}, {"b": "1"}, {"a": "1", "b": "2"}, {"a": "2", "b": "1"}, {"a": "4", "b": "1"}} {
			if one.Matches(l) && !other.Matches(l) {
				t.Fatalf("%q is said to narrow %q, and takes %v", one, other, l)
			}
		}
	}
	if narrower < 1000 {
		t.Errorf("only %d pairs were compared", narrower)
	}
	for _, tc := range []struct{ one, other string }{{"env=shop", "env=shop"}, {"env=shop,zone=a", "env in (shop,bar)"}, {"x", ""}} {
		one, _ := ParseSelector(tc.one)
		other, _ := ParseSelector(tc.other)
		if !one.Narrows(other) {
			t.Errorf("%q does not narrow %q", tc.one, tc.other)
		}
	}
}
