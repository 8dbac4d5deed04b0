package kbuild

import (
	"bytes"
	"fmt"
	"slices"
	"sort"
	"strings"
)

// patchedPrefix begins the name that #line gives to lines which a patch changed: their
// numbers are those of the patched file, all others those of the original. Compilers
// are told to leave it out of __FILE__; only the debug information has it.
const patchedPrefix = "/patched/"

// keepLines returns the text of a patched file with #line directives, by which every
// line that the patch leaves as it is keeps its number. Else a line more at the top
// of a file would change each function that has a WARN_ON.
//
// A directive cannot stand within a comment, a directive or a macro's arguments. There
// the next place that can take one must do, and what lies between counts as changed.
// name is that of the file where the compiler is told it, "" for headers.
func keepLines(name string, original, patched []byte) []byte {
	if original == nil || bytes.Equal(original, patched) || numbersItself(original) || numbersItself(patched) {
		return patched
	}
	is := slices.Collect(strings.Lines(string(patched)))
	kept := keptLines(slices.Collect(strings.Lines(string(original))), is)
	var out strings.Builder
	var at lineScanner
	// What the compiler takes the next line for, if it saw the last directive: that may
	// stand in a part that a condition leaves out.
	next, new, seen, numbered := 1, false, true, false
	for i, line := range is {
		number, added := kept[i], kept[i] == 0
		if added {
			number = i + 1
		}
		if at.between() && (number != next || added != new && name != "" || !seen) {
			out.WriteString(lineDirective(number, name, added))
			next, new, seen, numbered = number, added, true, true
		}
		out.WriteString(line)
		next++
		if conditional := at.read(line); conditional && numbered {
			seen = false
		}
	}
	return []byte(out.String())
}

func lineDirective(number int, name string, added bool) string {
	switch {
	case name == "":
		return fmt.Sprintf("#line %d\n", number)
	case added:
		name = patchedPrefix + name
	}
	return fmt.Sprintf("#line %d %q\n", number, name)
}

// numbersItself says that a text, such as a generated parser, has #line directives already.
func numbersItself(text []byte) bool { return bytes.Contains(text, []byte("\n#line ")) }

// keptLines tells for each line which one of the original it is, from 1; 0 for a new one.
func keptLines(was, is []string) []int {
	kept := make([]int, len(is))
	pairLines(was, is, 0, kept)
	return kept
}

// pairLines pairs what both texts begin and end with, and between that the lines that
// each has once, in the longest run that keeps their order. So it goes on between those.
func pairLines(was, is []string, before int, kept []int) {
	for len(was) > 0 && len(is) > 0 && was[0] == is[0] {
		before++
		kept[0] = before
		was, is, kept = was[1:], is[1:], kept[1:]
	}
	for len(was) > 0 && len(is) > 0 && was[len(was)-1] == is[len(is)-1] {
		kept[len(is)-1] = before + len(was)
		was, is = was[:len(was)-1], is[:len(is)-1]
	}
	anchors := inOrder(uniqueLines(was, is))
	if len(anchors) == 0 {
		return
	}
	w, i := 0, 0
	for _, a := range append(anchors, [2]int{len(was), len(is)}) {
		pairLines(was[w:a[0]], is[i:a[1]], before+w, kept[i:a[1]])
		if a[1] < len(is) {
			kept[a[1]] = before + a[0] + 1
		}
		w, i = a[0]+1, a[1]+1
	}
}

// uniqueLines lists where the lines are that each text has exactly once, in the order of the second.
func uniqueLines(was, is []string) [][2]int {
	place := func(lines []string) map[string]int {
		at := make(map[string]int, len(lines))
		for i, l := range lines {
			if _, twice := at[l]; twice {
				i = -1
			}
			at[l] = i
		}
		return at
	}
	before, after := place(was), place(is)
	var out [][2]int
	for i, l := range is {
		if w, ok := before[l]; ok && w >= 0 && after[l] >= 0 {
			out = append(out, [2]int{w, i})
		}
	}
	return out
}

// inOrder picks the longest run of pairs whose first numbers rise.
func inOrder(pairs [][2]int) [][2]int {
	var ends []int // ends[n]: the pair that the run of n+1 pairs with the lowest end has last
	previous := make([]int, len(pairs))
	for i, p := range pairs {
		n := sort.Search(len(ends), func(n int) bool { return pairs[ends[n]][0] > p[0] })
		previous[i] = -1
		if n > 0 {
			previous[i] = ends[n-1]
		}
		ends = append(ends[:n], append([]int{i}, ends[min(n+1, len(ends)):]...)...)
	}
	if len(ends) == 0 {
		return nil
	}
	out := make([][2]int, len(ends))
	for i, at := len(ends)-1, ends[len(ends)-1]; at >= 0; i, at = i-1, previous[at] {
		out[i] = pairs[at]
	}
	return out
}
