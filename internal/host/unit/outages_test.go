package unit

import (
	"fmt"
	"testing"
	"time"
)

func TestOutages(t *testing.T) {
	var log string
	for _, e := range []struct {
		second   int
		unit, id string
	}{
		{1, "db", unitStopping}, {2, "db", unitSucceeded}, {3, "web", unitFailed}, {4, "db", unitStarted}, {5, "new", unitStarted},
		{16, "db", unitFailed}, {17, "db", unitStarted}, {18, "web", unitFailed},
		{20, "loop", unitStopping}, {21, "loop", unitStarted}, {23, "loop", unitFailed}, {24, "loop", unitStarted},
		{25, "s.socket", unitSucceeded}, {25, "s.service", unitStopping}, {26, "s.socket", unitStarted}, {29, "s.service", unitStarted},
	} {
		log += fmt.Sprintf(`{"UNIT":%q,"MESSAGE_ID":%q,"__REALTIME_TIMESTAMP":"%d000000"}`+"\n", e.unit, e.id, e.second)
	}
	const want = "[db: 4.0s down, in 2 stops loop: 4.0s down s.service: 1.0s down web: 27.0s down, and not back]"
	if got := fmt.Sprint(outagesIn(log+"garbage\n", time.Unix(30, 0))); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
