package converge

import (
	"slices"
	"time"
)

// The clock of StartTimes keeps only that part of a boot which its records cover, and a host at rest writes none.
// So the agent records the time during a watch period. Otherwise every boot would begin the period again.

// The time between two such records doubles from minClockStep to maxClockStep. A crash then costs a
// watch period at most half of a short boot, and a day takes about fifty records.
const (
	minClockStep = time.Minute
	maxClockStep = 30 * time.Minute
)

// ClockRecord returns the next record that only advances the clock. Its Uptime is when it is due in the journal's boot.
// There is none if all watch periods have ended on record, or if it would take back the mark of a shutdown.
func (j *Journal) ClockRecord() (r Record, needed bool) {
	s := j.StartTimes
	isOpen := func(set InstalledSet) bool { return set.Watch != nil && set.Watch.Until > s.Before+s.Latest }
	if j.Ended || !slices.ContainsFunc(j.Installed, isOpen) {
		return Record{}, false
	}
	due := s.Latest + min(max(s.Latest, minClockStep), maxClockStep)
	for _, set := range j.Installed {
		if isOpen(set) {
			due = min(due, set.Watch.Until-s.Before)
		}
	}
	return Record{Kind: RecordResumed, Boot: j.Boot, Uptime: due}, true
}
