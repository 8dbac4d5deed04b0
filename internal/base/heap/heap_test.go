package heap

import (
	"math/rand/v2"
	"slices"
	"testing"
)

type number int

func (a number) Before(b number) bool { return a < b }

// What was pushed, some of it between pops, comes out in order and whole.
func TestHeapSorts(t *testing.T) {
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var h Heap[number]
		var left []number
		for range 200 {
			if len(left) > 0 && rng.IntN(3) == 0 {
				slices.Sort(left)
				if got := h.Pop(); got != left[0] {
					t.Fatalf("seed %d: popped %d, want %d", seed, got, left[0])
				}
				left = left[1:]
				continue
			}
			x := number(rng.IntN(50))
			h.Push(x)
			left = append(left, x)
		}
		slices.Sort(left)
		for _, want := range left {
			if got := h.Pop(); got != want {
				t.Fatalf("seed %d: popped %d, want %d", seed, got, want)
			}
		}
		if len(h) != 0 {
			t.Fatalf("seed %d: %d are left", seed, len(h))
		}
	}
}
