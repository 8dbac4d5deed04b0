package view

import (
	"cmp"
	"slices"
	"strings"
)

// Top keeps the k smallest of the values that it is given, in O(n log k) time.
type Top[T any] struct {
	k       int
	compare func(a, b T) int
	kept    []T
	bounded bool // kept[k-1] is the largest value that can still be among the k smallest
}

// NewTop returns an empty Top.
func NewTop[T any](k int, compare func(a, b T) int) *Top[T] { return &Top[T]{k: k, compare: compare} }

// Add offers a value.
func (t *Top[T]) Add(v T) {
	if t.k == 0 || t.bounded && t.compare(v, t.kept[t.k-1]) >= 0 {
		return
	}
	if t.kept = append(t.kept, v); len(t.kept) == 2*t.k {
		t.kept, t.bounded = t.Sorted(), true
	}
}

// Sorted returns the k smallest values in ascending order.
func (t *Top[T]) Sorted() []T {
	slices.SortFunc(t.kept, t.compare)
	return t.kept[:min(len(t.kept), t.k)]
}

// CompareNatural orders strings with their numbers by value, so that web-2 comes before web-10.
// Case only breaks ties.
func CompareNatural(a, b string) int {
	if a == b {
		return 0
	}
	for i, j := 0, 0; ; {
		switch {
		case i == len(a) || j == len(b):
			return cmp.Or(cmp.Compare(len(a)-i, len(b)-j), strings.Compare(a, b))
		case isDigit(a[i]) && isDigit(b[j]):
			var x, y string
			x, i = digitsAt(a, i)
			y, j = digitsAt(b, j)
			if len(x) != len(y) {
				return len(x) - len(y)
			}
			if x != y {
				return strings.Compare(x, y)
			}
		case lower(a[i]) != lower(b[j]):
			return cmp.Compare(lower(a[i]), lower(b[j]))
		default:
			i, j = i+1, j+1
		}
	}
}

func lower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// digitsAt returns the digits from s[i] on without leading zeros, and the index after them.
func digitsAt(s string, i int) (digits string, end int) {
	for i < len(s) && s[i] == '0' {
		i++
	}
	for end = i; end < len(s) && isDigit(s[end]); end++ {
	}
	return s[i:end], end
}
