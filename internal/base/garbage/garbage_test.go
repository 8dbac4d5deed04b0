package garbage

import (
	"runtime/debug"
	"slices"
	"testing"
)

func TestAllowLastsUntilTheLastEnd(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(77))
	var seen []int
	note := func() {
		percent := debug.SetGCPercent(100)
		debug.SetGCPercent(percent)
		seen = append(seen, percent)
	}
	Allow()()
	note()
	KeepLittle()
	t.Cleanup(func() { state.tuned = false })
	first, second := Allow(), Allow()
	first()
	note()
	second()
	note()
	if want := []int{77, busyPercent, idlePercent}; !slices.Equal(seen, want) {
		t.Errorf("got %v, want %v", seen, want)
	}
}
