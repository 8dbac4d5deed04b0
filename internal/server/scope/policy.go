package scope

import (
	"slices"

	"github.com/afloat-project/afloat/internal/base/syntax"
)

// privateKeys are the keys of a policy that hold its author's URLs and queries. The others say how
// the hosts are changed, which their own team may know.
var privateKeys = []string{"checks", "metrics", "errorBudget"}

// Readable is the entries of privateKeys in the policies that a caller may read. A rollout outlives
// edits of the policies that it has copied from, so every other entry counts as hidden.
type Readable map[string]bool

// Add adds the entries of a policy.
func (known Readable) Add(doc *syntax.Node) {
	for _, f := range doc.Fields {
		if !slices.Contains(privateKeys, f.Key) {
			known.Add(f.Value)
			continue
		}
		known[string(f.Value.Format())] = true
		for _, item := range f.Value.Items {
			known[string(item.Format())] = true
		}
	}
}

// Strip removes all other entries from a policy, and the keys that this leaves empty.
func (known Readable) Strip(doc *syntax.Node) {
	hidden := func(n *syntax.Node) bool { return !known[string(n.Format())] }
	var kept []syntax.Field
	for _, f := range doc.Fields {
		keep, private := true, slices.Contains(privateKeys, f.Key)
		switch {
		case private && f.Value.Kind == syntax.List:
			f.Value.Items = slices.DeleteFunc(f.Value.Items, hidden)
			keep = len(f.Value.Items) > 0
		case private:
			keep = !hidden(f.Value)
		case len(f.Value.Fields) > 0:
			known.Strip(f.Value)
			keep = len(f.Value.Fields) > 0
		}
		if keep {
			kept = append(kept, f)
		}
	}
	doc.Fields = kept
}

// SelectorsIn returns the selectors of a policy, and those of its budgets and waves.
func SelectorsIn(doc *syntax.Node) (all []*syntax.Node) {
	for _, item := range doc.Items {
		all = append(all, SelectorsIn(item)...)
	}
	for _, f := range doc.Fields {
		if f.Key == "select" {
			all = append(all, f.Value)
		}
		all = append(all, SelectorsIn(f.Value)...)
	}
	return all
}
