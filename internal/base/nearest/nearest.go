// Package nearest finds what somebody may have meant who mistyped a word.
package nearest

import (
	"fmt"
	"slices"
	"strings"
)

// DidYouMean is a hint that names what is nearest to a word nobody knows, "" if
// nothing is near. Letter case does not count as a slip.
func DidYouMean(word string, known []string) string { return Hint(closest(word, known)) }

func closest(word string, known []string) string {
	best, least := "", 1+len(word)/3 // one slip in a short word, more in a longer one
	word = strings.ToLower(word)
	for _, k := range slices.Sorted(slices.Values(known)) {
		if d := slips(word, strings.ToLower(k), least); d <= least && (best == "" || d < least) {
			best, least = k, d
		}
	}
	return best
}

// Hint returns the hint that offers a spelling, or "" for none.
func Hint(meant string) string {
	if meant == "" {
		return ""
	}
	return fmt.Sprintf("did you mean %s?", meant)
}

// OneSlip reports whether two words differ by at most one added, missing, changed or swapped letter.
func OneSlip(a, b string) bool { return slips(a, b, 1) <= 1 }

// maxWord bounds the words that are compared.
const maxWord = 128

// slips is how many letters must be put in, left out, changed or swapped with
// their neighbour to make b of a; more than most for anything above it.
func slips(a, b string, most int) int {
	if len(a) > maxWord || len(b) > maxWord || max(len(a)-len(b), len(b)-len(a)) > most {
		return most + 1
	}
	var rows [3][maxWord + 1]int // the last two, and the next
	for j := range len(b) + 1 {
		rows[0][j] = j
	}
	for i := range len(a) {
		row, last, before := &rows[(i+1)%3], &rows[i%3], &rows[(i+2)%3]
		row[0] = i + 1
		least := row[0]
		for j := range len(b) {
			change := last[j]
			if a[i] != b[j] {
				change++
			}
			d := min(change, last[j+1]+1, row[j]+1)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				d = min(d, before[j-1]+1)
			}
			row[j+1], least = d, min(least, d)
		}
		if least > most {
			return most + 1
		}
	}
	return rows[len(a)%3][len(b)]
}
