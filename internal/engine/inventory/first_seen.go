package inventory

import (
	"maps"
	"time"

	"github.com/afloat-project/afloat/internal/model/packages"
)

// MaxVersions is how many first-seen times are kept before those that no host needs are dropped.
const MaxVersions = 100_000

// Version is one version of a package on one platform.
type Version struct {
	Platform      packages.Platform
	Name, Version string
}

// DatedList is a list with the time at which each of its updates was first seen. Neither ever
// changes, so they may be read outside of the event loop.
type DatedList struct {
	*packages.List
	FirstSeen []time.Time
}

// FirstSeen returns when a version was first reported, or the zero time if it never was.
func (u *Updates) FirstSeen(on packages.Platform, p packages.Package) time.Time {
	return u.firstSeen[Version{on, p.Name, p.Version}]
}

// RipeAt returns when an update of a list has reached a minimum age.
func (u *Updates) RipeAt(l *packages.List, update *packages.Update, minAge time.Duration) time.Time {
	return u.FirstSeen(l.Platform, update.Package).Add(minAge)
}

// Revision changes whenever the result of AllFirstSeen does.
func (u *Updates) Revision() int { return u.revision }

// AllFirstSeen returns a copy of the first-seen times.
func (u *Updates) AllFirstSeen() map[Version]time.Time { return maps.Clone(u.firstSeen) }

// RestoreFirstSeen adds stored first-seen times. Of two times for a version, the earlier counts.
func (u *Updates) RestoreFirstSeen(stored map[Version]time.Time) {
	for version, at := range stored {
		u.see(version, at)
	}
	for digest, l := range u.lists {
		l.FirstSeen = make([]time.Time, len(l.Updates))
		for i := range l.Updates {
			l.FirstSeen[i] = u.FirstSeen(l.Platform, l.Updates[i].Package)
		}
		u.lists[digest] = l
	}
}

// see records a sighting of a version, and returns the earliest one.
func (u *Updates) see(version Version, at time.Time) time.Time {
	if first, known := u.firstSeen[version]; known && !first.After(at) {
		return first
	}
	if u.firstSeen == nil {
		u.firstSeen = map[Version]time.Time{}
	}
	u.firstSeen[version] = at
	u.revision++
	return at
}

func (u *Updates) date(l *packages.List, at time.Time) DatedList {
	dated := DatedList{l, make([]time.Time, len(l.Updates))}
	for i := range l.Updates {
		dated.FirstSeen[i] = u.see(Version{l.Platform, l.Updates[i].Name, l.Updates[i].Version}, at)
	}
	return dated
}

// pruneFirstSeen drops the versions that are in no list, once there are too many. A version that
// returns then looks newer than it is, which can only delay its installation.
func (u *Updates) pruneFirstSeen() {
	if len(u.firstSeen) <= max(MaxVersions, 2*u.kept) {
		return
	}
	u.firstSeen = map[Version]time.Time{}
	for _, l := range u.lists {
		for i, at := range l.FirstSeen {
			u.firstSeen[Version{l.Platform, l.Updates[i].Name, l.Updates[i].Version}] = at
		}
	}
	u.kept = len(u.firstSeen)
	u.revision++
}
