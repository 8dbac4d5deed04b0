package edge

import (
	"fmt"
	"testing"
)

func TestCrowd(t *testing.T) {
	conns := func(addresses string) (out []int) {
		for i := range addresses {
			out = append(out, i)
		}
		return out
	}
	for _, tc := range []struct {
		open string
		most int
		want string
	}{
		{"aab", 3, "[]"}, {"", 0, "[]"},
		{"aaaab", 4, "[0]"},     // the idlest of the address with the most
		{"aaaabbc", 5, "[1 0]"}, // the others keep theirs
		{"abcde", 3, "[1 0]"},   // everybody has one: the idlest
		{"baaaaaaaaac", 3, "[8 7 6 5 4 3 2 1]"},
	} {
		if got := fmt.Sprint(evict(conns(tc.open), tc.most, func(i int) string { return tc.open[i : i+1] })); got != tc.want {
			t.Errorf("%s, at most %d: close %s, want %s", tc.open, tc.most, got, tc.want)
		}
	}
}

// TestCrowdOfStrangers: those at one address who hold connections push each other out, and nobody who has signed in there.
func TestCrowdOfStrangers(t *testing.T) {
	l := &connLimiter{most: 8}
	var all []*visitor
	for i := range 100 {
		v, from := &visitor{}, "192.0.2.1"
		v.from.Store(&from)
		v.moved.Store(int64(i)) // the first is the idlest
		if i == 0 {
			from = "a browser"
		}
		all = append(all, v)
		for _, over := range l.came(v) {
			if over == all[0] {
				t.Fatalf("visitor %d pushed out who has signed in", i)
			}
			l.left(over)
		}
	}
}
