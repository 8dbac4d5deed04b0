package patch

import "slices"

// Hunk is one block of a diff, for those who look at its lines.
type Hunk struct {
	Path          string
	Header        string
	Before, After []string // with the lines around
}

// Hunks lists the blocks of a diff.
func (p *Patch) Hunks() []Hunk {
	var out []Hunk
	for _, c := range p.changes {
		for _, h := range c.hunks {
			out = append(out, Hunk{c.path, h.header, ends(h.before), ends(h.after)})
		}
	}
	return out
}

// Paths are the files that a diff touches, each once, sorted.
func (p *Patch) Paths() []string {
	var out []string
	for _, c := range p.changes {
		out = append(out, c.path)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// ends are the lines without what ends them.
func ends(lines []string) []string {
	out := make([]string, len(lines))
	for i, l := range lines {
		for len(l) > 0 && (l[len(l)-1] == '\n' || l[len(l)-1] == '\r') {
			l = l[:len(l)-1]
		}
		out[i] = l
	}
	return out
}

// common is how many lines are the same at the beginning and at the end.
func (h Hunk) common() (head, tail int) {
	most := min(len(h.Before), len(h.After))
	for head < most && h.Before[head] == h.After[head] {
		head++
	}
	for tail < most-head && h.Before[len(h.Before)-1-tail] == h.After[len(h.After)-1-tail] {
		tail++
	}
	return head, tail
}

// Around are the lines after the diff from the first that it changes to the last, with so many around them.
func (h Hunk) Around(lines int) []string {
	head, tail := h.common()
	return h.After[max(0, head-lines) : len(h.After)-max(0, tail-lines)]
}

// Added are the lines of After that Before does not have, and Removed the other way round.
func (h Hunk) Added() []string   { return without(h.After, h.Before) }
func (h Hunk) Removed() []string { return without(h.Before, h.After) }

func without(lines, others []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(l string) bool { return slices.Contains(others, l) })
}
