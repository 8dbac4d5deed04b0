package state

import (
	"maps"
	"time"
)

const (
	// oneOutage is how far apart hosts may have gone in one outage of a failure domain.
	oneOutage = 10 * time.Minute
	// outageAgain is after how long a domain may excuse crashes by another one.
	outageAgain = 24 * time.Hour
)

// HadOutage says that a failure domain has excused crashes by another outage within a
// day of the given time. No rack loses its power every few minutes: whoever makes its
// hosts go quiet again and again would hide what a patch does to their neighbours.
func (s *State) HadOutage(domain string, at time.Time) bool {
	first, had := s.outages[domain]
	apart := at.Sub(first).Abs()
	return had && apart >= oneOutage && apart < outageAgain
}

// noteOutage remembers when an outage of a domain excused its first crash.
func (s *State) noteOutage(domain string, at time.Time) {
	maps.DeleteFunc(s.outages, func(_ string, first time.Time) bool { return at.Sub(first) >= outageAgain })
	if _, had := s.outages[domain]; !had {
		s.outages[domain] = at
	}
}
