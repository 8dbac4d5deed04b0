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
		{6, "db", unitFailed}, {7, "db", unitStarted}, {8, "web", unitFailed},
	} {
		log += fmt.Sprintf(`{"UNIT":%q,"MESSAGE_ID":%q,"__REALTIME_TIMESTAMP":"%d000000"}`+"\n", e.unit, e.id, e.second)
	}
	const want = "[db: 4.0s down, in 2 stops web: 7.0s down, and not back]"
	if got := fmt.Sprint(outagesIn(log+"garbage\n", time.Unix(10, 0))); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
