package update

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/host/unit"
)

// Ends tells how the last run of a unit has ended. *unit.Systemd is the real one.
type Ends interface {
	LastEnd(ctx context.Context, name string) (unit.End, error)
}

// Scope is what afloat has done to the host's services so far.
type Scope struct {
	// Running is the time since the run began. Changing is the time since the package manager's step
	// began, and 0 outside such a step.
	Running, Changing time.Duration
	// Rebooted is set if the run has rebooted the host. Running then starts at the boot.
	Rebooted bool
	// Touched are the services that the update restarts. Stopped and Halted are those of converge.Update.
	Touched, Stopped, Halted []string
	// Lost are further units that ran before the change, and do not now.
	Lost []string
}

// Downs sorts the services that ran before a change and are down now, by who took them down.
type Downs struct {
	// Failed have ended with an error, or keep exiting.
	Failed []*Trouble
	// Halted were stopped by their own package. Followed went down with a service that the change took down.
	Halted, Followed []string
	// Foreign were stopped by someone else, and Excused have failed for lack of one of those.
	Foreign []Stop
	Excused []string
	// Services are all that were looked at, also those that run.
	Services []unit.Service
}

// Stop is a clean stop that was not afloat's.
type Stop struct {
	Unit string
	Age  time.Duration
	// Requested is unset if the service has exited by itself, or was told to without systemd.
	Requested bool
}

// Ignored returns the units that are no evidence against the change.
func (d Downs) Ignored() []string {
	units := slices.Clone(d.Excused)
	for _, s := range d.Foreign {
		units = append(units, s.Unit)
	}
	slices.Sort(units)
	return units
}

// KnockedOver returns the services that one more start may repair.
func (d Downs) KnockedOver() []string {
	units := slices.Clone(d.Followed)
	for _, t := range d.Failed {
		units = append(units, t.Service)
	}
	return units
}

// Within returns the foreign stops that are younger than some time.
func (d Downs) Within(age time.Duration) []Stop {
	return slices.DeleteFunc(slices.Clone(d.Foreign), func(s Stop) bool { return s.Age >= age })
}

// Lacks reports whether a service depends on one of some stops.
func (d Downs) Lacks(service string, stops []Stop) bool {
	return slices.ContainsFunc(d.Services, func(s unit.Service) bool {
		return s.Name == service && slices.ContainsFunc(stops, func(stop Stop) bool { return s.DependsOn(stop.Unit) })
	})
}

// down is a service that is not up, with what the host knows of its end.
type down struct {
	unit.Service
	requested bool
	// own is set if the update changes the package of its unit file or script.
	own bool
}

// Downs finds out who has taken services down since an update began. of is zero for another kind of change.
func (u *Updater) Downs(ctx context.Context, of converge.InstalledSet, scope Scope) (d Downs, err error) {
	var t stored
	if of.Tx != "" {
		if t, err = u.store.get(of.Tx); err != nil {
			return d, err
		}
	}
	b := t.baseline
	b.Running = slices.Concat(b.Active, b.Running, slices.DeleteFunc(slices.Clone(scope.Lost), isSocket))
	services, err := u.daemons(ctx, b)
	if err != nil {
		return d, err
	}
	var all []down
	for _, s := range services {
		looping := s.State == unit.Looping && !slices.Contains(b.Restless, s.Name)
		if s.State == unit.Failed || s.State == unit.Stopped || looping {
			all = append(all, u.describeDown(ctx, s, t.Changes, scope))
		}
	}
	d = sortDowns(all, services, scope, u.Settle)
	for _, name := range scope.Lost {
		service := strings.TrimSuffix(name, ".socket") + ".service"
		if !isSocket(name) || slices.Contains(d.Halted, service) || slices.Contains(d.Followed, service) {
			continue
		}
		if end := u.lastEnd(ctx, name); end.Requested && end.Age < scope.Running {
			d.Foreign = append(d.Foreign, Stop{name, end.Age, true})
		}
	}
	return d, nil
}

func isSocket(name string) bool { return strings.HasSuffix(name, ".socket") }

// lastEnd returns the zero value if the journal does not tell. The unit's state then decides alone.
func (u *Updater) lastEnd(ctx context.Context, name string) unit.End {
	if u.Ends == nil {
		return unit.End{}
	}
	end, _ := u.Ends.LastEnd(ctx, name)
	return end
}

func (u *Updater) describeDown(ctx context.Context, s unit.Service, changes []pkgmgr.Change, scope Scope) down {
	d := down{Service: s}
	if end := u.lastEnd(ctx, s.Name); end.Requested && s.State != unit.Looping {
		d.requested = true
		if d.Left == unit.Never { // systemd forgets a stopped unit that nothing refers to
			d.Left = end.Age
		}
	}
	if d.Left < scope.Changing && u.Origins != nil {
		own, _, _ := u.Origins.Of(ctx, s.Name)
		d.own = slices.ContainsFunc(changes, func(c pkgmgr.Change) bool { return slices.Contains(own, c.Name) })
	}
	return d
}

// sortDowns decides whose each stop is. systemd does not record who asked for one, so a clean stop is afloat's
// only if it fell into the package manager's step, and the unit belongs to or depends on something changed.
func sortDowns(all []down, services []unit.Service, scope Scope, settle time.Duration) Downs {
	d := Downs{Services: services}
	var failed, open []down
	for _, s := range all {
		clean := s.requested || s.State == unit.Stopped
		neverSettled := !s.requested && s.Resident && s.Age < scope.Running && s.Age-s.Left < settle
		switch {
		case !clean, neverSettled:
			failed = append(failed, s)
		case slices.Contains(scope.Halted, s.Name), s.own && (s.requested || s.Resident):
			d.Halted = append(d.Halted, s.Name)
		case slices.Contains(scope.Stopped, s.Name):
			d.Followed = append(d.Followed, s.Name)
		case scope.Rebooted && (!s.requested || s.Left >= scope.Running): // the boot has not started it
		case s.requested || s.Resident: // the others start on demand
			open = append(open, s)
		}
	}
	open = d.follow(open, failed, scope, settle)
	for _, s := range open {
		d.Foreign = append(d.Foreign, Stop{s.Name, s.Left, s.requested})
	}
	for _, s := range failed {
		// A service that the update has restarted might still run otherwise, so it has to come back.
		lacksForeign := slices.ContainsFunc(open, func(p down) bool { return p.Left < scope.Running && s.DependsOn(p.Name) })
		if lacksForeign && !slices.Contains(scope.Touched, s.Name) {
			d.Excused = append(d.Excused, s.Name)
		} else {
			d.Failed = append(d.Failed, troubleOf(s.Service))
		}
	}
	return d
}

// follow moves the services that went down with another one to Followed, and returns the rest.
func (d *Downs) follow(open, failed []down, scope Scope, settle time.Duration) []down {
	// systemd passes a stop on only to the units that require the service. Others may exit without it.
	pulledDown := func(s down, p unit.Service) bool {
		needs, restarted := slices.Contains(s.Needs, p.Name), slices.Contains(scope.Touched, p.Name) && p.Age < scope.Running
		isDown := slices.Contains(d.Halted, p.Name) || slices.Contains(d.Followed, p.Name) || slices.ContainsFunc(failed, named(p.Name))
		if s.requested {
			return needs && (isDown || restarted && s.Left < scope.Changing)
		}
		duringRestart := s.Left <= p.Left && s.Left+settle >= p.Age
		return s.DependsOn(p.Name) && (isDown || restarted && duringRestart)
	}
	for {
		i := slices.IndexFunc(open, func(s down) bool {
			lacksForeign := slices.ContainsFunc(open, func(p down) bool { return slices.Contains(s.Needs, p.Name) })
			return s.Left < scope.Running && !lacksForeign && slices.ContainsFunc(d.Services, func(p unit.Service) bool { return pulledDown(s, p) })
		})
		if i < 0 {
			return open
		}
		d.Followed, open = append(d.Followed, open[i].Name), slices.Delete(open, i, i+1)
	}
}

func named(name string) func(down) bool { return func(s down) bool { return s.Name == name } }

// jobsLast is how long a requested stop is taken to belong to a job that will start the service again.
const jobsLast = 24 * time.Hour

// Spare returns the units that afloat must not restart now: those that someone else has stopped, and those
// that depend on one. A restart would start it, or the unit might not come back without it.
// own are the services that afloat itself has stopped. A unit that only waits for another one is spared if that
// was stopped within running.
func (u *Updater) Spare(ctx context.Context, units, own []string, running time.Duration) (stopped, dependents []string, err error) {
	services, err := u.daemons(ctx, baseline{}, units...)
	if err != nil {
		return nil, nil, err
	}
	var names []string
	for _, s := range services {
		names = slices.Concat(names, s.Needs, s.Wants, s.After)
	}
	var providers []unit.Service
	if names = slices.Compact(slices.Sorted(slices.Values(names))); len(names) > 0 {
		if providers, err = u.daemons(ctx, baseline{}, names...); err != nil {
			return nil, nil, err
		}
	}
	ages := map[string]time.Duration{}
	for _, s := range slices.Concat(services, providers) {
		neverRan := s.Left == unit.Never && !slices.Contains(units, s.Name)
		if s.Runs() || s.State == unit.Looping || neverRan || slices.Contains(own, s.Name) {
			continue
		}
		if end := u.lastEnd(ctx, s.Name); end.Requested {
			ages[s.Name] = end.Age
		}
	}
	younger := func(limit time.Duration) func(string) bool {
		return func(name string) bool { age, found := ages[name]; return found && age < limit }
	}
	for _, s := range services {
		switch {
		case younger(unit.Never)(s.Name):
			stopped = append(stopped, s.Name)
		case slices.ContainsFunc(slices.Concat(s.Needs, s.Wants), younger(jobsLast)), s.Runs() && slices.ContainsFunc(s.After, younger(running)):
			dependents = append(dependents, s.Name)
		}
	}
	return stopped, dependents, nil
}
