package unit

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestHowARunHasEnded(t *testing.T) {
	const (
		started   = `{"JOB_TYPE":"start","__MONOTONIC_TIMESTAMP":"1000000"}` + "\n"
		stopped   = `{"JOB_TYPE":"stop","__MONOTONIC_TIMESTAMP":"7000000"}` + "\n"
		succeeded = `{"MESSAGE_ID":"` + unitSucceeded + `"}` + "\n"
		failed    = `{"MESSAGE_ID":"` + unitFailed + `"}` + "\n"
	)
	for entries, want := range map[string]End{
		"":                                      {},
		started + failed:                        {Age: 9 * time.Second},
		started + succeeded + started:           {Age: 9 * time.Second, Clean: true},
		started + stopped + failed + stopped:    {Requested: true, Age: 3 * time.Second},
		stopped + "not JSON\n" + started:        {Age: 9 * time.Second},
		started + stopped + succeeded + stopped: {Requested: true, Age: 3 * time.Second, Clean: true},
	} {
		lines := slices.Collect(strings.Lines(entries))
		slices.Reverse(lines)
		if got := endOf(strings.Join(lines, ""), 10*time.Second); got != want {
			t.Errorf("%sgives %+v, want %+v", entries, got, want)
		}
	}
}
