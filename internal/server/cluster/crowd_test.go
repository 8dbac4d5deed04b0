package cluster

import "testing"

func TestHostsSpreadAndThenStay(t *testing.T) {
	for _, all := range [][]int{{15000, 0}, {9000, 6000, 0}, {1, 0}, {7}} {
		for range 10 {
			n := int(shareToMove(all[0], all) * float64(all[0]))
			all[0], all[len(all)-1] = all[0]-n, all[len(all)-1]+n
		}
		if here, last := all[0], all[len(all)-1]; shareToMove(here, all) > 0 || shareToMove(last, all) > 0 || here > 2*last+1 {
			t.Errorf("after ten minutes: %v", all)
		}
	}
}
