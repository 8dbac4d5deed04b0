package dedup

import "testing"

func TestCommonValueOutlastsRareOnes(t *testing.T) {
	var r Recent[int]
	equal := func(a, b *int) bool { return *a == *b }
	common, rare := r.Share(-1, equal), r.Share(-2, equal)
	for i := range 100 {
		if got := *r.Share(i, equal); got != i {
			t.Fatalf("Share(%d) = %d", i, got)
		}
		if i%5 == 0 && r.Share(-1, equal) != common {
			t.Fatalf("the common value was copied after %d others", i)
		}
	}
	if r.Share(-2, equal) == rare || *rare != -2 {
		t.Errorf("the rare value, now %d, must be forgotten and unchanged", *rare)
	}
	if n := testing.AllocsPerRun(10, func() { r.Share(-1, equal) }); n != 0 {
		t.Errorf("a known value takes %v allocations", n)
	}
}
