package notify

import (
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// AlertsOf returns an alert for each rollout that is held, reverting or recently reverted, and for
// each stuck policy. ahead is how far the wall clock is ahead of the state's times.
func AlertsOf(s *state.State, now time.Time, ahead time.Duration) RolloutAlerts {
	out := RolloutAlerts{Names: map[string]string{}}
	for _, r := range s.Rollouts() {
		out.Names[r.ID] = r.Policy.Name
		m := Message{Rollout: r.ID, Name: r.Policy.Name, Code: r.Code(), Do: "afloat rollout status " + r.ID, At: now}
		why, began := r.Reason, r.Since.Add(ahead)
		switch {
		case r.Hold.Rule != "":
			m.Event, m.Text, why = EventHeld, "is held", r.Hold.String()
		case r.Phase == rollout.PhasePaused && r.StoppedBy != "":
			m.Event, m.Text = EventHeld, "is held"
		case r.Phase == rollout.PhaseReverting:
			m.Event, m.Text = EventReverting, "is being reverted"
		case r.Phase == rollout.PhaseReverted && now.Sub(began) < RevertLasts:
			m.Event, m.Text, m.At = EventReverted, "was reverted", began
		default:
			continue
		}
		if why != "" {
			m.Text += ": " + why
		}
		out.Firing = append(out.Firing, m)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Standing)) {
		if last := s.Standing[name].Outcome; last.Kind == state.Stuck {
			out.Firing = append(out.Firing, Stuck(name, last.Reason, now))
		}
	}
	return out
}
