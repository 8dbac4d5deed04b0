package main

import (
	"strings"
	"testing"
)

func TestQueueOrder(t *testing.T) {
	q := newQueue([]step{
		{Name: "short", Minutes: 1}, {Name: "brief", Minutes: 3}, {Name: "middle", Minutes: 5}, {Name: "quiet", Minutes: 2, Alone: true},
		{Name: "same-port", Minutes: 8, Lock: "443"}, {Name: "long", Minutes: 9, Lock: "443"},
	})
	for _, c := range []struct{ ended, start string }{
		{"", "long middle brief"}, {"middle", "short"}, {"short", ""}, {"long", "same-port"}, {"same-port", ""}, {"brief", "quiet"},
	} {
		q.finish(c.ended)
		if got := strings.Join(names(q.take()), " "); got != c.start {
			t.Errorf("after %q, started %q, want %q", c.ended, got, c.start)
		}
	}
}

func TestQueueFillsIdleTime(t *testing.T) {
	q := newQueue([]step{
		{Name: "guests", Minutes: 9, CPU: 170}, {Name: "a", Minutes: 8, CPU: 120}, {Name: "waits", Minutes: 7, CPU: 60},
		{Name: "b", Minutes: 6, CPU: 120}, {Name: "c", Minutes: 5, CPU: 120}, {Name: "sleeps", Minutes: 1, CPU: 60}, {Name: "quiet", Minutes: 20, Alone: true},
	})
	for _, c := range []struct{ ended, start string }{
		{"", "guests a"}, {"guests", "waits b"}, {"waits", "sleeps"}, {"a", "c"}, {"b", ""}, {"c", ""}, {"sleeps", "quiet"},
	} {
		q.finish(c.ended)
		if got := strings.Join(names(q.take()), " "); got != c.start {
			t.Errorf("after %q, started %q, want %q", c.ended, got, c.start)
		}
	}
}
