package update

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// One exit says nothing: a process may be killed, and workers exit to load a deployment. A service keeps
// exiting once it reaches one of these rates.
const (
	maxFailures, failuresWithin = 2, time.Hour
	maxAnyExits, anyExitsWithin = 5, 10 * time.Minute
)

// Exits follows the automatic restarts of some services.
type Exits struct {
	// Counts has the last known count of each, or converge.UnknownRestarts.
	Counts map[string]int
	// Fresh are the services that had exited again at the last look.
	Fresh []string
	past  map[string][]exit
}

// Recent returns the services that have exited within the last hour.
func (x *Exits) Recent() (names []string) {
	for name, past := range x.past {
		if len(past) > 0 {
			names = append(names, name)
		}
	}
	return names
}

// Forget drops the exits of some services, whose cause lies elsewhere.
func (x *Exits) Forget(names []string) {
	for _, name := range names {
		delete(x.past, name)
	}
}

type exit struct {
	at    time.Time
	clean bool
}

// Exited returns the services that keep exiting, and brings x up to date.
func (u *Updater) Exited(ctx context.Context, x *Exits, now time.Time) (troubles []*Trouble, err error) {
	if x.Fresh = nil; len(x.Counts) == 0 {
		return nil, nil
	}
	if x.past == nil {
		x.past = map[string][]exit{}
	}
	services, err := u.daemons(ctx, baseline{}, slices.Sorted(maps.Keys(x.Counts))...)
	for _, s := range services {
		past := slices.DeleteFunc(x.past[s.Name], func(e exit) bool { return now.Sub(e.at) > failuresWithin })
		before := x.Counts[s.Name]
		if before != converge.UnknownRestarts && s.Restarts > before {
			x.Fresh = append(x.Fresh, s.Name)
			past = append(past, slices.Repeat([]exit{{now, u.lastEnd(ctx, s.Name).Clean}}, min(s.Restarts-before, maxAnyExits))...)
		}
		if before != converge.UnknownRestarts || s.Age >= u.Settle {
			x.Counts[s.Name] = s.Restarts
		}
		if x.past[s.Name] = past; keepsExiting(past, now) {
			what := "exited " + humanize.Count(len(past), "time") + " after the update, and systemd restarted it"
			troubles = append(troubles, &Trouble{Service: s.Name, What: what, Code: verdict.UnitCrashes, Final: true})
		}
	}
	return troubles, err
}

func keepsExiting(past []exit, now time.Time) bool {
	failures, recent := 0, 0
	for _, e := range past {
		if !e.clean {
			failures++
		}
		if now.Sub(e.at) <= anyExitsWithin {
			recent++
		}
	}
	return failures >= maxFailures || recent >= maxAnyExits
}
