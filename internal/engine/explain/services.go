package explain

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// namedHosts is how many hosts a warning about services names.
const namedHosts = 3

// serviceCase is all that decides what a rollout does to the services of a host.
type serviceCase struct {
	services *wire.Services
	list     *packages.List
	set      *packages.Set
	// stale is the report's Pending.Restart, which may name more units than services does.
	stale string
	// guards has the names of the other stored policies that select the host and exempt services, one per line.
	guards string
}

// hostSample is a number of hosts, with the names of the first.
type hostSample struct {
	n     int
	names []string
}

func (s *hostSample) add(o hostSample) {
	s.n += o.n
	s.names = append(s.names, o.names[:min(len(o.names), namedHosts-len(s.names))]...)
}

// serviceGroup is the hosts of one case.
type serviceGroup struct {
	serviceCase
	hosts   hostSample
	running []restart.Service
}

// serviceRisk is one kind of warning, in the order in which they are shown.
type serviceRisk int

const (
	riskNoDrain serviceRisk = iota
	riskLongStop
	riskRebootWithheld
	riskRebootStops
	riskScriptRestarts
	riskExemptElsewhere
	riskInterpreted
	riskOldAgent
	serviceRisks
)

// serviceForecast adds up the groups.
type serviceForecast struct {
	policy *policy.Policy
	guards []Neighbour
	counts rollout.Services
	hosts  [serviceRisks]hostSample
	units  [serviceRisks]map[string]bool
}

// Services forecasts what a rollout of a policy does to the services of its hosts, and returns the warnings about that.
func Services(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) (rollout.Services, []string) {
	if !p.Target.RestartsServices() {
		return rollout.Services{}, nil
	}
	f := serviceForecast{policy: p, guards: slices.DeleteFunc(storedPolicies(s, p.Name), func(n Neighbour) bool { return n.Restarts.IsZero() })}
	for _, g := range serviceGroups(s, v, p, f.guards, now) {
		f.add(g)
	}
	warnings := append(f.warnings(), idleRestartRules(v, p)...)
	return f.counts, warnings
}

// serviceGroups returns the online hosts that would get an order.
func serviceGroups(s *state.State, v *inventory.Inventory, p *policy.Policy, guards []Neighbour, now time.Time) (groups []*serviceGroup) {
	terms, byCase := eligible.NewTerms(s, v, eligible.Draft(s, v, p, now), now), map[serviceCase]*serviceGroup{}
	for h, task := range plannedTasks(v, p, terms) {
		if offline(h, now) != nil {
			continue
		}
		c := serviceCase{services: h.Report.Services, set: task.Set()}
		if c.set != nil {
			c.list = v.Updates.List(h.Report.Updates.Digest)
		} else {
			c.stale = strings.Join(h.Report.Pending.Restart, "\n")
		}
		for _, n := range guards {
			if n.Select.Matches(h.Labels) {
				c.guards += n.Name + "\n"
			}
		}
		g := byCase[c]
		if g == nil {
			g = &serviceGroup{serviceCase: c, running: h.Report.RunningServices()}
			byCase[c], groups = g, append(groups, g)
		}
		g.hosts.add(hostSample{1, []string{v.Name(h.ID)}})
	}
	return groups
}

// changed returns the packages of the group's set that its hosts will upgrade.
func (g *serviceGroup) changed() (names []string) {
	ordered := map[string]bool{}
	for _, p := range g.set.Packages {
		ordered[p.Name] = true
	}
	for i := range g.list.Updates {
		if u := &g.list.Updates[i]; ordered[u.Name] && !u.Held {
			names = append(names, u.Name)
		}
	}
	return names
}

func (f *serviceForecast) add(g *serviceGroup) {
	disrupts := true
	switch t := f.policy.Target; {
	case t.Action == policy.Packages:
		disrupts = f.addUpdate(g)
	case t.RestartsNeeded():
		f.addOutcome(g, f.policy.Restarts.Needed(g.running))
	case t.Action == policy.Restart:
		f.counts.Add(restart.Outcome{Restart: t.Names()}, g.hosts.n)
	}
	if disrupts && g.services != nil && !g.services.Drained {
		f.note(riskNoDrain, g)
	}
}

// addOutcome counts the group's restarts, and notes those that another policy avoids and this one does not ask for by name.
func (f *serviceForecast) addOutcome(g *serviceGroup, o restart.Outcome) {
	f.counts.Add(o, g.hosts.n)
	unasked := slices.DeleteFunc(slices.Clone(g.running), func(s restart.Service) bool {
		named := slices.ContainsFunc(f.policy.Restarts.Always, func(t restart.Trigger) bool { return s.Named(t.Unit) })
		return named || s.Exempt != "" || !slices.Contains(o.Restart, s.Unit)
	})
	var exempt []string
	for _, n := range f.guards {
		if !slices.Contains(strings.Split(g.guards, "\n"), n.Name) {
			continue
		}
		for _, unit := range n.Restarts.Protected(unasked) {
			exempt = append(exempt, fmt.Sprintf("%s (exempt in policy %s)", unit, n.Name))
		}
	}
	f.noteUnits(riskExemptElsewhere, g, exempt)
}

// addUpdate reports whether the update restarts a service, or may reboot the hosts.
func (f *serviceForecast) addUpdate(g *serviceGroup) (disrupts bool) {
	rules, then, changed := f.policy.Restarts, f.policy.Packages.Then, g.changed()
	protected := rules.Protected(g.running)
	switch {
	case len(changed) == 0:
		return false
	case then == packages.ThenReboot:
		f.noteUnits(riskRebootStops, g, protected)
		return true
	case g.services == nil:
		f.counts.Unknown += g.hosts.n
		if len(rules.Excluded) > 0 && then != packages.ThenNothing {
			f.note(riskOldAgent, g)
		}
		return false
	}
	o := rules.Forecast(g.running, changed)
	if then == packages.ThenNothing {
		o = o.Withheld()
	}
	f.addOutcome(g, o)
	var scripted, interpreted []string
	for i := range g.running {
		s := &g.running[i]
		updated := slices.ContainsFunc(s.Owners, func(name string) bool { return slices.Contains(changed, name) })
		if updated && slices.Contains(protected, s.Unit) {
			scripted = append(scripted, s.Unit)
		}
		if o.CodeOf(s.Unit) == reason.RestartInterpreted {
			interpreted = append(interpreted, s.Unit)
		}
	}
	f.noteUnits(riskLongStop, g, restart.Stopped(g.running, changed))
	f.noteUnits(riskScriptRestarts, g, scripted)
	f.noteUnits(riskInterpreted, g, interpreted)
	mayReboot := then == packages.ThenRestartOrReboot
	if mayReboot && !g.services.Drained && len(protected) > 0 {
		f.noteUnits(riskRebootWithheld, g, protected)
		mayReboot = false
	}
	return mayReboot || len(o.Restart) > 0
}

func (f *serviceForecast) note(risk serviceRisk, g *serviceGroup) { f.hosts[risk].add(g.hosts) }

// noteUnits does nothing without units.
func (f *serviceForecast) noteUnits(risk serviceRisk, g *serviceGroup, units []string) {
	if len(units) == 0 {
		return
	}
	f.note(risk, g)
	if f.units[risk] == nil {
		f.units[risk] = map[string]bool{}
	}
	for _, unit := range units {
		f.units[risk][unit] = true
	}
}

func (f *serviceForecast) warnings() (all []string) {
	for risk, hosts := range f.hosts {
		if hosts.n == 0 {
			continue
		}
		units := slices.Sorted(maps.Keys(f.units[risk]))
		text := f.describe(serviceRisk(risk), humanize.List(units, 5, len(units)))
		all = append(all, fmt.Sprintf("warning: %s: %s", humanize.List(hosts.names, namedHosts, hosts.n), text))
	}
	return all
}

func (f *serviceForecast) describe(risk serviceRisk, units string) string {
	switch risk {
	case riskNoDrain:
		return "no drain is set up, so clients may notice " + f.disruption() + "; set one up in the host's agent.yaml"
	case riskLongStop:
		return units + " will be stopped for longer than a restart, until its own package is installed"
	case riskRebootWithheld:
		return "a reboot would stop the exempt " + units + ", and no drain is set up; if an update needs a reboot, that stays a missing fix"
	case riskRebootStops:
		return `"then: reboot" also stops the exempt ` + units
	case riskScriptRestarts:
		return "the exempt " + units + " may be restarted by the update of its own package; to prevent that, add the package to packages.exclude"
	case riskExemptElsewhere:
		return "this policy restarts " + units + "; to spare it, add it to restarts.never, or to confirm the restart, to restarts.always"
	case riskInterpreted:
		return units + " may keep running old modules, so the health checks would not test them; to restart it, add it to restarts.always"
	default:
		return "the agent is too old to spare the services of excluded packages, and restarts them if they use an updated library; upgrade afloat-agent first"
	}
}

func (f *serviceForecast) disruption() string {
	switch action, then := f.policy.Target.Action, f.policy.Packages.Then; {
	case then == packages.ThenRestartOrReboot:
		return "the restarts or a reboot"
	case action == policy.Restart, then == packages.ThenRestart:
		return "the restarts"
	}
	return "the reboot"
}
