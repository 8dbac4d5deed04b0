package drain

import (
	"testing"
	"time"
)

// TestClockThatIsSet: how long a drain has taken does not depend on it.
func TestClockThatIsSet(t *testing.T) {
	var j journal
	j.begin(leaving)
	if j.Boot == "" {
		t.Skip("this system does not tell its boots apart")
	}
	for _, by := range []time.Duration{-time.Hour, time.Hour} {
		set := j
		set.Since = set.Since.Add(by)
		if took := set.soFar(); took > 10*time.Second {
			t.Errorf("the clock was set by %s, and it has taken %s", by, took)
		}
	}
	old := journal{Since: time.Now().Add(-time.Minute)} // as earlier agents have written it
	if took := old.soFar(); took < 50*time.Second || took > 90*time.Second {
		t.Errorf("a minute ago is %s", took)
	}
}
