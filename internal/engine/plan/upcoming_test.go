package plan

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestFirstEntriesMatchAFullSort(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for total := range 200 {
		first := firstEntries{n: 1 + random.IntN(30)}
		var all []entry
		for host := range int32(total) {
			e := entry{random.Uint64(), host, random.Uint32N(3)}
			all = append(all, e)
			if !first.excludes(e) {
				first.add(e)
			}
		}
		slices.SortFunc(all, entry.compare)
		if got, want := first.sorted(), all[:min(total, first.n)]; !slices.Equal(got, want) {
			t.Errorf("the first %d of %d are %v, want %v", first.n, total, got, want)
		}
	}
}
