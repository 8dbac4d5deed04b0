package quota

import (
	"fmt"
	"strconv"
	"testing"
	"time"
)

var start = time.Date(2026, 11, 1, 9, 0, 0, 0, time.UTC)

func TestMeter(t *testing.T) {
	m := New(Rate{Burst: 3, PerSecond: 0.5})
	for i, step := range []struct {
		who  string
		n    float64
		at   time.Duration
		want bool
	}{
		{"a", 2, 0, true}, {"a", 2, 0, false}, {"a", 1, 0, true}, {"b", 3, 0, true}, // each has its own
		{"a", 1, time.Second, false}, {"a", 1, 2 * time.Second, true},
		{"a", 1, time.Second, false},                            // a clock set back gives nothing
		{"a", 3, time.Hour, true}, {"a", 0.5, time.Hour, false}, // a rest gives no more than the burst
		{"b", 4, time.Hour, false},
	} {
		if got := m.Take(step.who, step.n, start.Add(step.at)); got != step.want {
			t.Errorf("step %d: %+v: got %v", i, step, got)
		}
	}
	m.Give("a", 9, start.Add(time.Hour))
	if !m.Take("a", 3, start.Add(time.Hour)) || m.Take("a", 1, start.Add(time.Hour)) {
		t.Error("what was given back is not the burst")
	}
}

func TestMeterIsBounded(t *testing.T) {
	m := New(Rate{Burst: 1, PerSecond: 1})
	for i := range 2 * maxKeys {
		m.Take(fmt.Sprint(i), 1, start)
	}
	if len(m.left) > maxKeys+1 {
		t.Errorf("%d are remembered", len(m.left))
	}
	if m.Take("new", 1, start) {
		t.Error("those beyond do not share one quota")
	}
	if !m.Take("new", 1, start.Add(time.Minute)) || len(m.left) > 2 {
		t.Errorf("%d are remembered after a rest", len(m.left))
	}
}

func TestAddress(t *testing.T) {
	for in, want := range map[string]string{
		"192.0.2.1:7422": "192.0.2.1", "192.0.2.1": "192.0.2.1", "[::ffff:192.0.2.1]:1": "192.0.2.1",
		"[2001:db8:1:2:3:4:5:6]:99": "2001:db8:1:2::/64", "fe80::1%eth0": "fe80::/64", "pipe": "pipe", "": "",
	} {
		if got := Address(in); got != want {
			t.Errorf("%q: %q, want %q", in, got, want)
		}
	}
}

func TestOnlyFullQuotasAreForgotten(t *testing.T) {
	m, now := New(Rate{Burst: 100_000, PerSecond: 1}), time.Unix(0, 0)
	m.Take("busy", 100_000, now)
	for i := range 10_000 {
		now = now.Add(time.Second)
		m.Take(strconv.Itoa(i), 1, now)
	}
	if len(m.left) > 1000 {
		t.Errorf("the meter keeps %d keys", len(m.left))
	}
	if m.Take("busy", 10_001, now) {
		t.Error("a sweep refilled a used quota")
	}
}
