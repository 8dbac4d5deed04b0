package notify

import (
	"errors"
	"testing"
	"time"
)

func TestRetryDelay(t *testing.T) {
	busy := errors.New("busy")
	for _, tc := range []struct {
		last, asked, want time.Duration
	}{{time.Second, 0, 2 * time.Second}, {time.Second, 90 * time.Second, 90 * time.Second}, {time.Hour, 0, time.Minute}} {
		if got := retryDelay(tc.last, errors.Join(&RetryError{Err: busy, After: tc.asked}, nil)); got != tc.want {
			t.Errorf("%+v: got %s", tc, got)
		}
	}
}
