package takeover

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/standalone"
)

// timerProperties returns what systemd has made of some timers and their drop-ins, or "" if it is not running.
func (h Host) timerProperties(ctx context.Context, timers ...string) string {
	if !h.Booted() {
		return ""
	}
	args := []string{"show", "--property=TimersCalendar,TimersMonotonic,RandomizedDelayUSec,Persistent"}
	out, _ := h.Run(ctx, "systemctl", append(args, timers...)...) // translateSchedule names a missing schedule
	return out
}

// translateSchedule takes a timer's calendar events. days limits them to some weekdays, and sleep adds to their delay.
func (p *Plan) translateSchedule(properties, days string, sleep time.Duration) {
	var events []string
	delay := standalone.Defaults().Delay
	for _, line := range strings.Split(properties, "\n") {
		key, value, _ := strings.Cut(line, "=")
		value, _, _ = strings.Cut(strings.TrimPrefix(value, "{ "), " ;")
		event, isEvent := strings.CutPrefix(value, "OnCalendar=")
		switch {
		case isEvent && !slices.Contains(events, event):
			events = append(events, event)
		case key == "TimersMonotonic" && value != "":
			p.note("the timer's %s: afloat takes only calendar events", value)
		case line == "Persistent=no" && p.Active:
			p.note("the timer's Persistent=no: afloat makes up for a missed run after the next boot")
		case key == "RandomizedDelayUSec":
			d, err := humanize.ParseDuration(strings.NewReplacer("min", "m", " ", "").Replace(value))
			if err != nil {
				p.note("the timer's random delay of %s", value)
			} else {
				delay = d
			}
		}
	}
	if len(events) == 0 {
		events, delay = standalone.Defaults().Schedule, standalone.Defaults().Delay
		if p.Active {
			p.note("the time of day: systemd shows no calendar event for the timer")
		}
	}
	for i, event := range events {
		switch hasWeekdays := strings.IndexAny(event, "MTWFS") == 0; {
		case days == "", strings.HasPrefix(event, days+" "):
		case hasWeekdays:
			p.block("the update days %s differ from the timer's %q: afloat would follow the timer", days, event)
		default:
			events[i] = days + " " + event
		}
	}
	p.set("schedule", events...)
	p.set("delay", humanize.Duration(delay+sleep))
}

// firesDaily reports whether all calendar events in a timer's properties occur every day.
func firesDaily(properties string) bool {
	return strings.Count(properties, "OnCalendar=") == strings.Count(properties, "OnCalendar=*-*-* ")
}
