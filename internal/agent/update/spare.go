package update

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/host/unit"
)

// jobsLast is how long a stop is taken to belong to a job that will start the service again.
const jobsLast = 24 * time.Hour

// Spared are the units that afloat must not restart now.
type Spared struct {
	// Stopped were stopped by someone else. Dependents need one of those: a restart would start it, or
	// the unit might not come back without it.
	Stopped, Dependents []string
	// Stopping names a unit whose stop is under way, if any. A restart would replace that job.
	Stopping string
}

// Spare looks at the units that are about to be restarted. own are the services that afloat itself has
// stopped. A unit that only waits for another one is spared if that was stopped within running.
func (u *Updater) Spare(ctx context.Context, units, own []string, running time.Duration) (spared Spared, err error) {
	services, err := u.daemons(ctx, baseline{}, units...)
	if err != nil {
		return spared, err
	}
	providers, err := u.providers(ctx, services, services)
	if err != nil {
		return spared, err
	}
	ages := map[string]time.Duration{}
	for _, s := range slices.Concat(services, providers) {
		if s.Stopping {
			spared.Stopping = s.Name
		}
		if s.Runs() || s.State == unit.Looping || slices.Contains(own, s.Name) {
			continue
		}
		ended := (s.State == unit.Stopped && s.Resident) || s.ShutDown
		shutDown := ended && s.Age-s.Left >= u.Settle // by a signal, or its own tool
		if end := u.lastEnd(ctx, s.Name); end.Requested {
			ages[s.Name] = end.Age
		} else if shutDown {
			ages[s.Name] = s.Left
		}
	}
	younger := func(limit time.Duration) func(string) bool {
		return func(name string) bool { age, found := ages[name]; return found && age < limit }
	}
	for _, s := range services {
		wouldStart := slices.ContainsFunc(slices.Concat(s.Needs, s.Wants), younger(jobsLast))
		switch {
		case younger(unit.Never)(s.Name):
			spared.Stopped = append(spared.Stopped, s.Name)
		case wouldStart, s.Runs() && slices.ContainsFunc(s.After, younger(running)):
			spared.Dependents = append(spared.Dependents, s.Name)
		}
	}
	return spared, nil
}
