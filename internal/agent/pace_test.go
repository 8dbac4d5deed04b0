package agent

import (
	"testing"
	"time"
)

func TestHostsComeBackOverTheSpread(t *testing.T) {
	var p pace
	p.told(time.Hour)
	var thirds [3]int
	for range 3000 {
		thirds[3*(p.delay(1)-1)/longestSpread]++
	}
	if min(thirds[0], thirds[1], thirds[2]) < 800 {
		t.Errorf("in each third of the time: %v", thirds)
	}
}

func TestHostThatQueuedInVainStaysAway(t *testing.T) {
	for _, admitted := range []bool{false, true} {
		p := pace{queued: time.Now().Add(-7 * time.Second)}
		if admitted {
			p.admitted()
		}
		if p.delay(1); p.round() > time.Minute == admitted {
			t.Errorf("admitted %v: it comes again within %s", admitted, p.round())
		}
	}
}
