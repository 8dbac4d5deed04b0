package unit

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/host/boot"
)

// Stop is the time from the beginning of a service's stop, or from its exit, until its next start has succeeded.
type Stop struct {
	// Ended is zero while it lasts.
	Began, Ended time.Time
}

// logDelay is how long systemd may take to log a stop after it has signalled the service.
const logDelay = 20 * time.Millisecond

// Covers reports whether something has happened during the stop.
func (s Stop) Covers(at time.Time) bool {
	return !at.Before(s.Began.Add(-logDelay)) && (s.Ended.IsZero() || !at.After(s.Ended))
}

// Stops returns the stops of a service since a time, as systemd has logged them.
func Stops(ctx context.Context, ask boot.Runner, name string, since time.Time) ([]Stop, error) {
	args := []string{"--quiet", "--no-pager", "--output=json", "--output-fields=MESSAGE_ID,_SOURCE_REALTIME_TIMESTAMP",
		fmt.Sprint("--since=@", since.Unix()), "_PID=1", "UNIT=" + name}
	for _, id := range []string{unitStopping, unitStarted, unitFailed, unitSucceeded} {
		args = append(args, "MESSAGE_ID="+id)
	}
	text, err := ask(ctx, "journalctl", args...)
	if err != nil {
		return nil, fmt.Errorf("read the stops of unit %s: %w", name, err)
	}
	return stopsIn(text, since), nil
}

// stopsIn reads journal entries, the oldest first.
func stopsIn(entries string, since time.Time) (all []Stop) {
	for line := range strings.Lines(entries) {
		var entry struct {
			ID       string `json:"MESSAGE_ID"`
			Sent     string `json:"_SOURCE_REALTIME_TIMESTAMP"`
			Received string `json:"__REALTIME_TIMESTAMP"`
		}
		if json.Unmarshal([]byte(line), &entry) != nil {
			continue
		}
		micros, _ := strconv.ParseInt(cmp.Or(entry.Sent, entry.Received), 10, 64) // the journal writes digits
		at, down := time.UnixMicro(micros), len(all) > 0 && all[len(all)-1].Ended.IsZero()
		switch {
		case entry.ID == unitStarted && down:
			all[len(all)-1].Ended = at
		case entry.ID != unitStarted && !down && at.After(since):
			all = append(all, Stop{Began: at})
		}
	}
	return all
}
