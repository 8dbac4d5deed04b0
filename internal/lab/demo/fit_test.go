package demo

import (
	"testing"
	"time"
)

func TestFit(t *testing.T) {
	chosen := Options{Rate: 6, Patience: time.Second}
	for _, tc := range []struct {
		boot, timeout time.Duration
		given, want   Options
	}{
		{time.Second, 5 * time.Second, Options{}, Options{Rate: 6, Patience: 90 * time.Second}},
		{30 * time.Second, 5 * time.Second, Options{}, Options{Rate: 6, Patience: 90 * time.Second}},
		{45 * time.Second, 10 * time.Second, Options{}, Options{Rate: 3, Patience: 3 * time.Minute}},
		{5 * time.Minute, time.Minute, Options{}, Options{Rate: 1, Patience: 18 * time.Minute}},
		{5 * time.Minute, time.Minute, chosen, chosen},
	} {
		s := slowdownOf(tc.boot)
		if got := s.fit(tc.given); got != tc.want || s.requestTimeout() != tc.timeout {
			t.Errorf("after a boot of %s: got %+v and %s, want %+v and %s", tc.boot, got, s.requestTimeout(), tc.want, tc.timeout)
		}
	}
}
