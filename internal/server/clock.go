package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// clock is the time that decisions count with: soaks, silence, permits. It begins
// at the wall clock, or at the last time in the log if that is later, and runs on
// with the time since the boot. So nobody ends a soak early, or freezes a rollout,
// by setting the wall clock. What people wrote as times of day, windows and
// freezes, follows the wall clock: see date.
type clock struct {
	wall func() time.Time
	up   func() time.Duration // since the boot
	boot string               // its id

	mu     sync.Mutex // guards anchor
	anchor anchor
}

// anchor ties the clock to a boot. It is kept beside the log, so that the time
// between two servers of one boot is known too.
type anchor struct {
	Boot string        `json:"boot"`
	Up   time.Duration `json:"up_ns"`
	At   time.Time     `json:"at"`
	// Since is when the first server of this boot started. How much time passed
	// before it only the wall clock says, which may have been wrong.
	Since time.Time `json:"since,omitzero"`
}

const clockName = "clock"

func newClock() *clock {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // without it each start counts as one of another boot
	return &clock{wall: time.Now, up: sinceBoot, boot: strings.TrimSpace(string(id))}
}

// sinceBoot reads the clock that nobody can set, and that runs on while the
// machine is suspended.
func sinceBoot() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		panic(err) // every Linux has it
	}
	return time.Duration(ts.Nano())
}

// start begins at the anchor that an earlier server of this boot left, else at
// the later of the wall clock and last. Call it once, before now.
func (c *clock) start(dir *os.Root, last time.Time) error {
	up := c.up()
	a := anchor{Boot: c.boot, Up: up, At: c.wall().UTC().Round(0)}
	data, err := dir.ReadFile(clockName)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read clock: %w", err)
	}
	var before anchor
	same := json.Unmarshal(data, &before) == nil && before.Boot == c.boot && c.boot != "" && before.Up <= up
	if same {
		a.At = before.At.Add(up - before.Up)
	}
	if last.After(a.At) {
		a.At = last
	}
	if a.Since = a.At; same {
		a.Since = before.Since
	}
	c.mu.Lock()
	c.anchor = a
	c.mu.Unlock()
	if data, err = json.Marshal(a); err != nil {
		return fmt.Errorf("write clock: %w", err)
	}
	if err := dir.WriteFile(clockName+".tmp", data, 0o600); err != nil {
		return fmt.Errorf("write clock: %w", err)
	}
	return dir.Rename(clockName+".tmp", clockName) // a torn one counts as none
}

// since is when the first server of this boot started.
func (c *clock) since() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.anchor.Since
}

// now is the time that decisions count with.
func (c *clock) now() time.Time {
	up := c.up()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.anchor.At.Add(up - c.anchor.Up)
}

// at is the time of something that the wall clock dated, the zero time for never.
func (c *clock) at(wall time.Time) time.Time {
	if wall.IsZero() {
		return wall
	}
	return wall.Add(-c.ahead())
}

// shown is what the wall clock says of one of this clock's times, the zero time for never.
func (c *clock) shown(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return t.Add(c.ahead())
}

// Now is the time that decisions count with: soaks and deadlines are in it.
func (s *Server) Now() time.Time { return s.clock.now() }

// ahead is how far the wall clock is before this one, to the second.
func (c *clock) ahead() time.Duration { return c.wall().Round(0).Sub(c.now()).Round(time.Second) }

const (
	// setBy is by how much the wall clock must depart from this one to have been set.
	setBy = 5 * time.Second
	// unsure is for how long it must then stand before anybody relies on it.
	unsure = 5 * time.Minute
)

// date tells the windows and freezes what the wall clock shows, and holds them for
// a while when it was set.
func (o *owner) date(now time.Time) {
	ahead := o.server.clock.ahead()
	by := ahead - o.calendar.Ahead
	if by.Abs() < setBy {
		return
	}
	way := "forward"
	if by < 0 {
		way = "back"
	}
	why := fmt.Sprintf("the server's wall clock was set %s by %s: windows and freezes wait until it has stood for %s", way, by.Abs(), unsure)
	o.calendar = plan.Calendar{Ahead: ahead, Sure: now.Add(unsure), Why: why}
	o.view.Dated(o.calendar)
	o.log.Warn("clock was set", "by", by, "way", way)
	o.server.recorder.note(note{entries: []audit.Entry{{Who: audit.ServerActor(), What: "server.clock", Target: way, Outcome: audit.Done, Reason: why}}})
}
