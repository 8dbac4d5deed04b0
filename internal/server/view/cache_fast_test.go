package view

import (
	"context"
	"testing"
	"time"
)

func TestFastAnswersAreRarelyRenewed(t *testing.T) {
	now, computed := time.Unix(1000, 0), 0
	c := Cache[int]{Clock: func() time.Time { return now }}
	compute := func() (int, error) {
		computed++
		return computed, nil
	}
	for range 24 {
		c.Renew(t.Context(), "key", func(context.Context) (int, error) { return compute() })
		now = now.Add(5 * time.Second)
	}
	if computed != 2 {
		t.Errorf("computed %d times in two minutes, want 2", computed)
	}
	want := computed + 1
	if got, err := c.Get("key", nil, compute); got != want || err != nil {
		t.Errorf("a request got answer %d, want the current one, %d: %v", got, want, err)
	}
}
