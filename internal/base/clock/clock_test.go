package clock

import (
	"os"
	"sync"
	"testing"
	"time"
)

// machine has a wall clock that people set, and a time since its boot that they cannot.
type machine struct {
	mu   sync.Mutex // guards all below
	wall time.Time
	up   time.Duration
}

func (m *machine) clock(boot string) *Clock {
	return &Clock{Boot: boot, Wall: func() time.Time { m.mu.Lock(); defer m.mu.Unlock(); return m.wall },
		Up: func() time.Duration { m.mu.Lock(); defer m.mu.Unlock(); return m.up }}
}

func (m *machine) pass(d, set time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wall, m.up = m.wall.Add(d+set), m.up+d
}

func TestClock(t *testing.T) {
	dir, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	noon := time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)
	m := &machine{wall: noon, up: time.Hour}
	for _, tt := range []struct {
		name      string
		boot      string
		last      time.Time
		pass, set time.Duration // before the start
		want      time.Duration // after noon
	}{
		{"begins at the wall clock", "a", time.Time{}, 0, 0, 0},
		{"goes on where the wall clock was set forward", "a", noon, time.Minute, time.Hour, time.Minute},
		{"goes on where it was set back", "a", noon, time.Minute, -3 * time.Hour, 2 * time.Minute},
		{"is never before the log", "b", noon.Add(time.Hour), time.Minute, 0, time.Hour},
		{"begins anew with a boot", "c", noon, 0, 10 * time.Hour, 8*time.Hour + 3*time.Minute},
	} {
		m.pass(tt.pass, tt.set)
		c := m.clock(tt.boot)
		if err := c.Start(dir, tt.last); err != nil {
			t.Fatal(err)
		}
		if got := c.Now().Sub(noon); got != tt.want {
			t.Errorf("%s: %s after noon, want %s", tt.name, got, tt.want)
		}
	}
}
