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
	// Failing are further units with a symptom, which may lack what they depend on.
	Failing []string
}

// jobsLead is how long before a run a job may have stopped a service that it will start again.
const jobsLead = 6 * time.Hour

// Jobs returns the age up to which a foreign stop explains the failure of a dependent service.
func (s Scope) Jobs() time.Duration { return s.Running + jobsLead }

// after returns the scope some time later. A busy host takes seconds to tell the ages of its services, and a
// stop at the very start of a step would otherwise look older than the step.
func (s Scope) after(d time.Duration) Scope {
	s.Running += d
	if s.Changing > 0 {
		s.Changing += d
	}
	return s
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

// stoppedByChange reports whether a clean stop of the service is afloat's.
func (d Downs) stoppedByChange(service string) bool {
	return slices.Contains(d.Halted, service) || slices.Contains(d.Followed, service)
}

// KnockedOver returns the services that one more start may repair.
func (d Downs) KnockedOver() []string {
	units := slices.Clone(d.Followed)
	for _, t := range d.Failed {
		units = append(units, t.Service)
	}
	return units
}

// RefusedSockets returns the sockets among some lost units whose service runs. systemd refuses to start such a socket, so a
// package's script that restarts it leaves it closed, as that of Debian 12's openssh-server does.
func (d Downs) RefusedSockets(lost []string) []string {
	return slices.DeleteFunc(slices.Clone(lost), func(name string) bool {
		base, ofSocket := strings.CutSuffix(name, ".socket")
		return !ofSocket || !slices.ContainsFunc(d.Services, func(s unit.Service) bool { return s.Name == base+".service" && s.Runs() })
	})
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
	// scripted is set if a package of the update may have stopped it: see stopContext.byPackage.
	scripted bool
}

// Downs finds out who has taken services down since an update began. of is zero for another kind of change.
func (u *Updater) Downs(ctx context.Context, of converge.InstalledSet, scope Scope) (d Downs, err error) {
	began := time.Now()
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
	troubled := slices.DeleteFunc(slices.Clone(services), func(s unit.Service) bool { return s.Runs() && !slices.Contains(scope.Failing, s.Name) })
	providers, err := u.providers(ctx, troubled, services)
	if err != nil {
		return d, err
	}
	services = append(services, slices.DeleteFunc(providers, func(p unit.Service) bool { return !p.Runs() && p.State != unit.Stopped && !p.ShutDown })...)
	scope = scope.after(time.Since(began))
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
		if !isSocket(name) || slices.Contains(d.Ignored(), name) || d.stoppedByChange(service) {
			continue
		}
		if end := u.lastEnd(ctx, name); end.Requested && end.Age < scope.Running {
			d.Foreign = append(d.Foreign, Stop{name, end.Age, true})
		}
	}
	return d, nil
}

// providers returns the units that some services depend on, without the known ones, jobs, and those that have never run.
// Debian's postgresql.service has no process and stands for its parts, so it adds those to After in known.
func (u *Updater) providers(ctx context.Context, of, known []unit.Service) ([]unit.Service, error) {
	var names, parts []string
	for _, s := range of {
		names = slices.Concat(names, s.Needs, s.Wants, s.After)
	}
	direct, err := u.unknownUnits(ctx, names, known)
	if err != nil {
		return nil, err
	}
	for _, p := range direct {
		for i, s := range known {
			if p.Setup && s.DependsOn(p.Name) && !slices.Contains(p.Parts, s.Name) {
				known[i].After, parts = slices.Concat(s.After, p.Parts), append(parts, p.Parts...)
			}
		}
	}
	indirect, err := u.unknownUnits(ctx, parts, slices.Concat(known, direct))
	return append(direct, indirect...), err
}

func (u *Updater) unknownUnits(ctx context.Context, names []string, known []unit.Service) ([]unit.Service, error) {
	names = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(names))), func(name string) bool {
		return slices.ContainsFunc(known, func(s unit.Service) bool { return s.Name == name })
	})
	if len(names) == 0 {
		return nil, nil
	}
	all, err := u.Services.Services(ctx, names...)
	return slices.DeleteFunc(all, func(p unit.Service) bool {
		isJob, neverRan := p.Task && !p.Setup, p.State == unit.Stopped && p.Left == unit.Never
		return isJob || neverRan
	}), err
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
	d, asked := down{Service: s}, time.Now()
	if end := u.lastEnd(ctx, s.Name); end.Requested && s.State != unit.Looping {
		d.requested = true
		if d.Left == unit.Never { // systemd forgets a stopped unit that nothing refers to
			d.Left, d.Seen = end.Age, asked
		}
	}
	if d.Left < scope.Changing && u.Origins != nil {
		d.scripted = u.stopContextOf(ctx, d, d.Seen.Add(-d.Left), changes, scope).byPackage()
	}
	return d
}

// sortDowns decides whose each stop is. systemd does not record who asked for one, so a clean stop is afloat's
// only if a package's script may have caused it, or the unit depends on a service that the change took down.
func sortDowns(all []down, services []unit.Service, scope Scope, settle time.Duration) Downs {
	d := Downs{Services: services}
	var failed, open []down
	for _, s := range all {
		clean, meantToRun := s.requested || s.State == unit.Stopped || s.ShutDown, s.Resident || s.ShutDown
		daemonExited := !s.requested && meantToRun && !s.Task
		neverSettled := daemonExited && s.Age < scope.Running && s.Age-s.Left < settle
		byPackage := s.scripted && (s.requested || meantToRun)
		instance := strings.Contains(s.Name, "@") // a package cannot be expected to start the instances that an administrator has made
		switch {
		case !clean, neverSettled:
			failed = append(failed, s)
		case slices.Contains(scope.Halted, s.Name), byPackage && !instance:
			d.Halted = append(d.Halted, s.Name)
		case slices.Contains(scope.Stopped, s.Name), byPackage:
			d.Followed = append(d.Followed, s.Name)
		case scope.Rebooted && (!s.requested || s.Left >= scope.Running): // the boot has not started it
		case s.requested || meantToRun: // the others start on demand
			open = append(open, s)
		}
	}
	open = d.follow(open, failed, scope, settle)
	for _, s := range open {
		d.Foreign = append(d.Foreign, Stop{s.Name, s.Left, s.requested})
	}
	for _, s := range failed {
		// A service that the update has restarted might still run otherwise, so it has to come back.
		lacksForeign := slices.ContainsFunc(open, func(p down) bool { return p.Left < scope.Jobs() && s.DependsOn(p.Name) })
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
		needs := slices.Contains(s.Needs, p.Name)
		restarted := (slices.Contains(scope.Touched, p.Name) && p.Age < scope.Running) || p.Age < scope.Changing
		isDown := d.stoppedByChange(p.Name) || slices.ContainsFunc(failed, named(p.Name))
		stoppedInSameStep := restarted && s.Left < scope.Changing // the journal may not show the request yet
		if needs && (isDown || stoppedInSameStep) {
			return true
		}
		exitedDuringRestart := restarted && s.Left <= p.Left && s.Left+settle >= p.Age
		mayHaveLackedIt := !s.requested && s.DependsOn(p.Name)
		return mayHaveLackedIt && (isDown || exitedDuringRestart)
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
