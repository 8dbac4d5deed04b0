package policy

import "time"

// A wall time is a local date and time, held in a time.Time in UTC. When the zone's offset
// changes, a wall time can occur twice or not at all.

// WallTime returns what clocks in the zone show at t.
func WallTime(t time.Time, zone *time.Location) time.Time {
	_, offset := t.In(zone).Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// nextShift returns the first moment after t at which the zone's offset may change, and whether
// there is one until limit.
func nextShift(t, limit time.Time, zone *time.Location) (time.Time, bool) {
	_, end := t.In(zone).ZoneBounds()
	return end, end.After(t) && !end.After(limit)
}

// Reaches returns the first and the last moment at which clocks in the zone reach a wall time,
// coming from an earlier one. A skipped time is reached when the clocks jump over it.
func Reaches(wall time.Time, zone *time.Location) (first, last time.Time) {
	const margin = 48 * time.Hour // more than any offset
	found := func(t time.Time) {
		if last = t.In(zone); first.IsZero() {
			first = last
		}
	}
	for t := wall.Add(-margin); ; {
		at := t.Add(wall.Sub(WallTime(t, zone))) // if the offset stays as it is at t
		shift, shifts := nextShift(t, wall.Add(margin), zone)
		if at.After(t) && (!shifts || at.Before(shift)) {
			found(at)
		}
		if !shifts {
			return first, last
		}
		if !at.Before(shift) && !WallTime(shift, zone).Before(wall) {
			found(shift)
		}
		t = shift
	}
}
