package unit

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/model/restart"
)

// The IDs of systemd's messages about jobs, from sd-messages.h.
const (
	unitStopping = "de5b426a63be47a7b6ac3eaac82e2f6f"
	unitStarted  = "39f53479d3a045ac8e11786248231fbf"
)

// Outages returns how long some services have been down since a time, as systemd has logged it: from the
// beginning of each stop, or from an exit, until the next start has succeeded or its socket listens again.
// It omits those that stayed up.
func (s *Systemd) Outages(ctx context.Context, names []string, since time.Time) ([]restart.Outage, error) {
	if len(names) == 0 {
		return nil, nil
	}
	args := []string{"--quiet", "--no-pager", "--output=json", "--output-fields=UNIT,MESSAGE_ID", fmt.Sprint("--since=@", since.Unix()), "_PID=1"}
	for _, id := range []string{unitStopping, unitStarted, unitFailed, unitSucceeded} {
		args = append(args, "MESSAGE_ID="+id)
	}
	for _, name := range names {
		args = append(args, "UNIT="+name, "UNIT="+socketOf(name))
	}
	text, err := s.Ask(ctx, "journalctl", args...)
	if err != nil {
		return nil, fmt.Errorf("read the stops of services: %w", err)
	}
	all := outagesIn(text, time.Now())
	for i, o := range all {
		if !o.Lasts {
			continue
		}
		now, _ := s.Services(ctx, o.Unit, socketOf(o.Unit)) // without them, the log stands
		switch {
		case len(now) > 0 && now[0].Name == o.Unit && now[0].Runs(): // the log lacks a start while journald itself restarts
			all[i].Millis, all[i].Lasts = max(0, o.Millis-now[0].Age.Milliseconds()), false
		case len(now) == 2 && now[0].State == Stopped && now[1].Runs(): // its next client starts it
			all[i].Millis, all[i].Lasts = max(0, o.Millis-now[1].Age.Milliseconds()), false
		}
	}
	return all, nil
}

func socketOf(service string) string { return strings.TrimSuffix(service, ".service") + ".socket" }

// shortRun is how soon after a start an exit continues the outage before it.
const shortRun = 10 * time.Second

// outagesIn reads journal entries, the oldest first.
func outagesIn(entries string, now time.Time) (all []restart.Outage) {
	downSince, upSince := map[string]time.Time{}, map[string]time.Time{}
	for line := range strings.Lines(entries) {
		var entry struct {
			Unit string `json:"UNIT"`
			ID   string `json:"MESSAGE_ID"`
			Time string `json:"__REALTIME_TIMESTAMP"`
		}
		if json.Unmarshal([]byte(line), &entry) != nil {
			continue
		}
		micros, _ := strconv.ParseInt(entry.Time, 10, 64) // the journal writes digits
		at, name := time.UnixMicro(micros), entry.Unit
		if base, isSocket := strings.CutSuffix(name, ".socket"); isSocket && entry.ID == unitStarted {
			name = base + ".service"
		} else if isSocket {
			continue
		}
		switch began, down := downSince[name]; {
		case entry.ID == unitFailed && !down && at.Sub(upSince[name]) < shortRun:
			downSince[name], all = upSince[name], restart.AddOutages(all, restart.Outage{Unit: name, Stops: -1})
		case entry.ID != unitStarted && !down:
			downSince[name] = at
		case entry.ID == unitStarted && down:
			all, upSince[name] = restart.AddOutages(all, restart.Outage{Unit: name, Millis: max(0, at.Sub(began).Milliseconds()), Stops: 1}), at
			delete(downSince, name)
		}
	}
	for name, began := range downSince {
		all = restart.AddOutages(all, restart.Outage{Unit: name, Millis: max(0, now.Sub(began).Milliseconds()), Stops: 1, Lasts: true})
	}
	return all
}
