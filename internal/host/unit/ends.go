package unit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// End is how a unit's last run has ended. A unit's state does not tell: one that exits with an error when it
// is told to stop has "failed", and an automatic restart resets the result.
type End struct {
	// Requested is set if the last job of the unit was a stop, and Age is the time since then.
	// systemd does not record who asked for it.
	Requested bool
	Age       time.Duration
	// Clean is set if its last run ended with success.
	Clean bool
}

// The IDs of systemd's messages about the end of a run, from sd-messages.h.
const (
	unitSucceeded = "7ad2d189f7e94e70a38c781354912448"
	unitFailed    = "d9b373ed55a64feb8242e02dbe79a49c"
)

// LastEnd reads what systemd has logged about a unit in this boot. No other process can log as PID 1.
func (s *Systemd) LastEnd(ctx context.Context, name string) (End, error) {
	var now, uptime unix.Timespec
	if err := errors.Join(unix.ClockGettime(unix.CLOCK_MONOTONIC, &now), unix.ClockGettime(unix.CLOCK_BOOTTIME, &uptime)); err != nil {
		return End{}, fmt.Errorf("read clock: %w", err)
	}
	// In a container, the agent's sandbox shows the machine's boot ID, with which --boot finds nothing.
	since := fmt.Sprint("--since=@", time.Now().Unix()-uptime.Sec)
	text, err := s.Ask(ctx, "journalctl", "--quiet", "--no-pager", "--reverse", since, "--lines=20", "--output=json", "_PID=1", "UNIT="+name)
	if err != nil {
		return End{}, fmt.Errorf("read the jobs of unit %s: %w", name, err)
	}
	return endOf(text, time.Duration(now.Nano())), nil
}

// endOf reads journal entries, the newest first. Without --reverse, some versions of journalctl
// give the oldest lines after --since.
func endOf(entries string, now time.Duration) (e End) {
	for _, line := range slices.Backward(strings.Split(entries, "\n")) {
		var entry struct {
			ID   string `json:"MESSAGE_ID"`
			Job  string `json:"JOB_TYPE"`
			Time string `json:"__MONOTONIC_TIMESTAMP"`
		}
		if json.Unmarshal([]byte(line), &entry) != nil {
			continue
		}
		at, _ := strconv.ParseInt(entry.Time, 10, 64) // the journal writes digits
		switch age := now - time.Duration(at)*time.Microsecond; {
		case age < -time.Minute: // it is of an earlier boot, and the wall clock was set back
		case entry.Job == "stop", entry.Job == "start", entry.Job == "restart":
			e.Requested, e.Age = entry.Job == "stop", max(0, age)
		case entry.ID == unitSucceeded, entry.ID == unitFailed:
			e.Clean = entry.ID == unitSucceeded
		}
	}
	return e
}
