// Package clock provides a time for decisions that setting the wall clock does not move.
package clock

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

	"github.com/afloat-project/afloat/internal/base/durable"
)

// Clock is the time that decisions count with: soaks, silence, permits. It begins
// at the wall clock, or at the last time in the log if that is later, and runs on
// with the time since the boot. So nobody ends a soak early, or freezes a rollout,
// by setting the wall clock. What people wrote as times of day, windows and
// freezes, follows the wall clock.
type Clock struct {
	Wall func() time.Time
	Up   func() time.Duration // since the boot
	Boot string               // its id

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

// New returns this machine's clock.
func New() *Clock {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // without it each start counts as one of another boot
	return &Clock{Wall: time.Now, Up: sinceBoot, Boot: strings.TrimSpace(string(id))}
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

// Start begins at the anchor that an earlier server of this boot left, else at
// the later of the wall clock and last. Call it once, before Now.
func (c *Clock) Start(dir *os.Root, last time.Time) error {
	up := c.Up()
	a := anchor{Boot: c.Boot, Up: up, At: c.Wall().UTC().Round(0)}
	data, err := dir.ReadFile(clockName)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read clock: %w", err)
	}
	var before anchor
	same := json.Unmarshal(data, &before) == nil && before.Boot == c.Boot && c.Boot != "" && before.Up <= up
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
	if data, err = json.Marshal(a); err == nil {
		err = durable.WriteIn(dir, clockName, data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("write clock: %w", err)
	}
	return nil
}

// Since is when the first server of this boot started.
func (c *Clock) Since() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.anchor.Since
}

// Now is the time that decisions count with.
func (c *Clock) Now() time.Time {
	up := c.Up()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.anchor.At.Add(up - c.anchor.Up)
}

// At is the time of something that the wall clock dated, the zero time for never.
func (c *Clock) At(wall time.Time) time.Time {
	if wall.IsZero() {
		return wall
	}
	return wall.Add(-c.Ahead())
}

// Shown is what the wall clock says of one of this clock's times, the zero time for never.
func (c *Clock) Shown(t time.Time) time.Time { return c.Read().Shown(t) }

// Reading is the clock at one moment. Reading the clock is a system call, so a loop over hosts does it once.
type Reading struct {
	Now   time.Time
	ahead time.Duration
}

// Read returns the current reading.
func (c *Clock) Read() Reading {
	now := c.Now()
	return Reading{now, c.Wall().Round(0).Sub(now).Round(time.Second)}
}

// Shown is Clock.Shown at the moment of the reading.
func (r Reading) Shown(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return t.Add(r.ahead)
}

// Ahead is how far the wall clock is before this one, to the second.
func (c *Clock) Ahead() time.Duration { return c.Read().ahead }
