package state

import (
	"slices"
	"testing"
	"time"
)

// TestExpectFollowsInSteps: planners count with the P90 of a class once enough
// hosts have shown it, and again when it has moved by a quarter.
func TestExpectFollowsInSteps(t *testing.T) {
	took := Table{}
	var got []time.Duration
	for _, d := range []time.Duration{100, 100, 100, 100, 100, 110, 110, 120, 130, 130, 90, 90, 90} {
		took.Add("reboot", "hw", d*time.Second)
		got = append(got, took.Expect("reboot", "hw")/time.Second)
	}
	if want := []time.Duration{0, 0, 0, 0, 100, 100, 100, 100, 130, 130, 130, 130, 130}; !slices.Equal(got, want) {
		t.Errorf("expected %v, want %v", got, want)
	}
}
