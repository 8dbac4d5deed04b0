package reports

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Event is one entry of a host's timeline.
type Event struct {
	Kind history.Kind
	// Until is zero while the event is in progress.
	Since, Until time.Time
	// Severity and Count describe fixes.
	Severity string
	Count    int
	// Detail names the oldest fix, the action or the rollout.
	Detail string
}

// At is the event's place in a timeline: when a fix was received, or else when the event began.
func (e Event) At() time.Time {
	if e.Kind == history.Patched {
		return e.Until
	}
	return e.Since
}

// Text describes the event in one sentence.
func (e Event) Text() string {
	length, fixes := humanize.Rounded(e.Until.Sub(e.Since)), fmt.Sprintf("%d %s %s", e.Count, e.Severity, humanize.Plural(e.Count, "fix", "fixes"))
	lasted := " for " + length
	if e.Until.IsZero() {
		lasted = ""
	}
	if e.Count > 1 {
		e.Detail += ", ..."
	}
	switch e.Kind {
	case history.Patched:
		return fmt.Sprintf("Received %s after %s (%s).", fixes, length, e.Detail)
	case history.Needed:
		return fmt.Sprintf("Needs %s (%s).", fixes, e.Detail)
	case history.OutByAfloat:
		return fmt.Sprintf("Out of rotation%s: %s.", lasted, e.Detail)
	case history.OutByOther:
		return fmt.Sprintf("Drained%s, not by a rollout.", lasted)
	case history.Offline:
		return fmt.Sprintf("Offline%s.", lasted)
	case history.ShortReboot, history.UntimedReboot:
		return fmt.Sprintf("Completed a %s.", e.Detail)
	case history.Restarted:
		return fmt.Sprintf("Rollout %s.", e.Detail)
	case history.LivePatched:
		return fmt.Sprintf("Completed the live patch of rollout %s without a reboot.", e.Detail)
	}
	if e.Until.IsZero() {
		return "Owes a reboot."
	}
	return fmt.Sprintf("Owed a reboot%s.", lasted)
}

// Timeline returns up to limit events of a host's last 30 days, the latest first.
func (s *Service) Timeline(ctx context.Context, id fleet.HostID, limit int) ([]Event, error) {
	snap, err := s.snapshot()
	if err != nil {
		return nil, err
	}
	since := snap.Now - int64(api.DefaultReportPeriod/time.Second)
	if err := s.loadDays(ctx, snap, since, snap.Now); err != nil {
		return nil, err
	}
	for slot, m := range snap.Members {
		if m != nil && m.Host != id {
			snap.Members[slot] = nil
		}
	}
	var events []Event
	err = snap.Each(since, snap.Now, func(iv *history.Interval) {
		e := Event{Kind: iv.Kind, Since: timeOf(iv.Since), Count: iv.Count, Detail: iv.Note}
		if iv.Until != history.Open {
			e.Until = timeOf(iv.Until)
		}
		if iv.Kind == history.Patched || iv.Kind == history.Needed {
			e.Severity = iv.Severity.String()
		}
		if iv.Kind != history.ListUnknown && (iv.Kind != history.Needed || iv.Until == history.Open) {
			events = append(events, e)
		}
	})
	slices.SortStableFunc(events, func(a, b Event) int { return cmp.Or(b.At().Compare(a.At()), cmp.Compare(b.Kind, a.Kind)) })
	return events[:min(max(limit, 0), len(events))], err
}
