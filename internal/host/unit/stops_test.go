package unit

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestStopsIn(t *testing.T) {
	var log string
	for second, id := range []string{unitStopping, unitStarted, unitStopping, unitSucceeded, unitFailed, unitStarted, unitFailed} {
		log += fmt.Sprintf(`{"MESSAGE_ID":%q,"_SOURCE_REALTIME_TIMESTAMP":"%d000000","__REALTIME_TIMESTAMP":"1"}`+"\n", id, second+1)
	}
	got := stopsIn(log, time.Unix(1, 5))
	if want := []Stop{{time.Unix(3, 0), time.Unix(6, 0)}, {Began: time.Unix(7, 0)}}; !slices.Equal(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
	if got[0].Covers(time.Unix(2, 9e8)) || !got[0].Covers(time.Unix(4, 0)) || got[0].Covers(time.Unix(6, 1)) || !got[1].Covers(time.Unix(9, 0)) {
		t.Error("a stop covers the wrong times")
	}
}
