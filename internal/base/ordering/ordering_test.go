package ordering

import (
	"slices"
	"testing"
)

func TestSortKeepsTheOrderOfEqualElements(t *testing.T) {
	words := []string{"ccc", "b", "aa", "a"}
	if Sort(words, func(a, b string) int { return len(a) - len(b) }); !slices.Equal(words, []string{"b", "a", "aa", "ccc"}) {
		t.Errorf("got %v", words)
	}
}
