package command

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// maxEmptyRuns limits how often NextRun looks further ahead.
const maxEmptyRuns = 8

// NextDue returns when a policy is next due, on the wall clock. The policy need not be stored yet.
func NextDue(s *state.State, p *policy.Policy, wall time.Time) time.Time {
	switch stored := s.Standing[p.Name]; {
	case stored == nil || stored.Suspended != "":
		return state.Later(wall, p.Schedule.Next(wall))
	case stored.Requested:
		return wall
	default:
		return state.Later(wall, stored.NextRun(p.Schedule))
	}
}

// Ahead returns a view of a copied inventory for a run at a later time of the wall clock.
func Ahead(v *inventory.Inventory, now, run time.Time) *inventory.Inventory {
	later := *v
	later.Lead = max(0, run.Sub(v.Wall(now)))
	return &later
}

// NextRun returns when a policy next starts a rollout, on the wall clock. It passes over the runs for
// which every pending update is too new or not proven yet, unless that never changes.
func NextRun(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) time.Time {
	first := p.RunAt(NextDue(s, p, v.Wall(now)))
	stored := cmp.Or(s.Standing[p.Name], &state.StoredPolicy{})
	requested := stored.Requested && !p.Schedule.Continuous()
	if p.Target.Action != policy.Packages || p.Schedule.Once() || requested {
		return first
	}
	at := first
	if !stored.Owed.IsZero() {
		for _, ripe := range eligible.Of(s, v, p, now).Ripening {
			if ripe = v.Wall(ripe); ripe.Before(at) && catchesUpAt(s, p, stored.Owed, ripe) {
				at = OpenFrom(nil, p.Freezes, ripe)
			}
		}
	}
	for range maxEmptyRuns {
		later := Ahead(v, now, at)
		found := eligible.Of(s, later, p, now)
		if until := queuedUntil(v, p, at, found.Ripening); until.After(at) || len(found.Sets) > 0 {
			return until
		}
		ripening := slices.DeleteFunc(append(found.Ripening, firstRipe(s, later, p, now)), time.Time.IsZero)
		if len(ripening) == 0 {
			break
		}
		ripe := v.Wall(slices.MinFunc(ripening, time.Time.Compare))
		run := LastRun(p, at, ripe)
		proves := len(found.Ripening) > 0
		waits := p.AwaitsProof(run, ripe) || catchesUpAt(s, p, run, ripe)
		if !proves || !waits {
			ripe = state.Later(ripe, p.Schedule.Next(ripe.Add(-time.Nanosecond)))
		}
		at = OpenFrom(nil, p.Freezes, ripe)
	}
	return first
}

// queuedUntil returns until when a run waits for packages.provenFor. That is its own time if it does not wait.
func queuedUntil(v *inventory.Inventory, p *policy.Policy, run time.Time, ripening []time.Time) time.Time {
	until := run
	for _, at := range ripening {
		ripe := v.Wall(at)
		if proven := ripe.Add(-p.Packages.ProvenFor); !proven.After(run) && p.AwaitsProof(run, ripe) {
			until = state.Later(until, ripe)
		}
	}
	return until
}

// catchesUpAt reports whether the run of a scheduled time is repeated for versions that reach packages.provenFor later.
func catchesUpAt(s *state.State, p *policy.Policy, run, ripe time.Time) bool {
	stored := s.Standing[p.Packages.From]
	if stored == nil || p.Schedule.HasHours() {
		return false
	}
	source, err := policy.ReadStored(stored.Text)
	return err == nil && p.Promotes(source.Schedule, run, ripe.Add(-p.Packages.ProvenFor))
}

// LastRun returns the last scheduled time in a span, or the span's start if there is none.
func LastRun(p *policy.Policy, from, until time.Time) time.Time {
	const most = 10_000 // a cron schedule may have a time each minute
	for range most {
		next := p.Schedule.Next(from)
		if next.IsZero() || next.After(until) {
			break
		}
		from = next
	}
	return from
}

// OpenFrom returns the first time from a given one on that windows and freezes allow.
func OpenFrom(windows []policy.Window, freezes []policy.Freeze, at time.Time) time.Time {
	for range 2*len(freezes) + 1 { // a window may open inside a freeze
		open, _, until := policy.Open(windows, freezes, at)
		if open {
			break
		}
		at = until
	}
	return at
}
