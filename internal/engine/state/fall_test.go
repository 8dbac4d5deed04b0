package state

import (
	"testing"
	"time"
)

// The boots of hosts without a patch teach what is usual, for so many days.
func TestNormalIsBoundedAndDurable(t *testing.T) {
	s := New()
	for day := range 200 {
		s.normal.Note(time.Unix(int64(day)*86400, 0))
	}
	if n := len(s.normal.Days); n != 90 || s.normal.Rate(10) != 0.1 {
		t.Errorf("%d days are kept, and the rate is %v", n, s.normal.Rate(10))
	}
	data, err := s.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	again, err := Restore(data)
	if err != nil || len(again.normal.Days) != 90 {
		t.Errorf("restored: %v, %v", again, err)
	}
}
