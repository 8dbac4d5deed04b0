package restart

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/reason"
)

// Outcome is what becomes of the services that a change leaves with old code. Both lists are sorted by unit.
type Outcome struct {
	Restart []string `json:"restart,omitempty" since:"2"`
	Left    []Left   `json:"left,omitempty" since:"2"`
}

// Left is a service that keeps its old code.
type Left struct {
	Unit string      `json:"unit,omitempty" since:"2"`
	Code reason.Code `json:"code,omitempty" since:"2"`
}

// Equal reports whether two outcomes are the same.
func (o Outcome) Equal(p Outcome) bool {
	return slices.Equal(o.Restart, p.Restart) && slices.Equal(o.Left, p.Left)
}

// Withheld returns the outcome under a policy that restarts nothing.
func (o Outcome) Withheld() Outcome {
	left := slices.Clone(o.Left)
	for _, unit := range o.Restart {
		left = append(left, Left{unit, reason.RestartNotOrdered})
	}
	ordering.Sort(left, func(a, b Left) int { return cmp.Compare(a.Unit, b.Unit) })
	return Outcome{Left: left}
}

// OfHost adds the host's own rules to its description of a service.
func (r Rules) OfHost(s *Service) {
	if s.Always, s.After = r.triggers(s); slices.ContainsFunc(r.Never, s.Named) {
		s.Exempt = reason.RestartNeverHost
	}
}

// Forecast returns what an update of some packages will do to the services.
func (r Rules) Forecast(all []Service, changed []string) Outcome {
	return r.decide(all, changed, false, func(s *Service) Cause { return s.CauseOf(changed) })
}

// AfterUpdate returns what to do once some packages have changed. Only the services that this update
// made stale may have a Stale cause.
func (r Rules) AfterUpdate(all []Service, changed []string) Outcome {
	return r.decide(all, changed, false, func(s *Service) Cause { return s.Stale })
}

// Needed returns what the target "restart: needed" does. It also restarts the services that only may run old code.
func (r Rules) Needed(all []Service) Outcome {
	return r.decide(all, nil, true, func(s *Service) Cause { return s.Stale })
}

// Renewable returns those of some units to restart that need only new code: no rule asks for their restart, and
// none of the others takes them along. changed are the updated packages.
func (r Rules) Renewable(all []Service, units, changed []string) (renewable []string) {
	for i := range all {
		s := &all[i]
		always, after := r.triggers(s)
		asked := always || s.Always || matchesAny(after, changed)
		takenAlong := slices.ContainsFunc(all, func(o Service) bool { return slices.Contains(units, o.Unit) && slices.Contains(o.Dependents, s.Unit) })
		if slices.Contains(units, s.Unit) && s.Stale == ByFile && !asked && !takenAlong {
			renewable = append(renewable, s.Unit)
		}
	}
	return renewable
}

// Protected returns the services that somebody has exempted on purpose. A reboot would stop them too.
func (r Rules) Protected(all []Service) (units []string) {
	for i := range all {
		switch r.exemption(&all[i], false, false) {
		case reason.RestartNever, reason.RestartNeverHost, reason.RestartNeedrestart, reason.RestartExcluded:
			units = append(units, all[i].Unit)
		}
	}
	return units
}

// exemption returns why a service may not be restarted, or "". byHost and byPolicy report whether an
// entry of their restarts.always applies. "never" beats "always", and the host's word beats the policy's.
func (r Rules) exemption(s *Service, byHost, byPolicy bool) reason.Code {
	builtin := Default(s.Unit)
	switch {
	case s.Exempt != "" && s.Exempt != reason.RestartNeedrestart && s.Exempt != reason.RestartUnsafe:
		return s.Exempt
	case slices.ContainsFunc(r.Never, s.Named):
		return reason.RestartNever
	case s.Unit == agentUnit:
		return builtin
	case byHost:
		return ""
	case s.Exempt == reason.RestartNeedrestart:
		return s.Exempt
	case byPolicy:
		return ""
	case matchesAny(r.Excluded, s.Owners):
		return reason.RestartExcluded
	}
	return cmp.Or(builtin, s.Exempt)
}

// verdict is the decision about one service, before its dependents are considered.
type verdict struct {
	stale, guessed bool
	exempt         reason.Code
	dependents     []string
}

func (r Rules) decide(all []Service, changed []string, guesses bool, causeOf func(*Service) Cause) (o Outcome) {
	verdicts := make(map[string]verdict, len(all))
	for i := range all {
		s := &all[i]
		cause := causeOf(s)
		always, after := r.triggers(s)
		triggered := matchesAny(after, changed)
		byHost, byPolicy := s.Always || cause == ByRule, always || triggered
		verdicts[s.Unit] = verdict{stale: cause != "" || triggered, guessed: cause == ByModule && !guesses && !byHost && !byPolicy,
			exempt: r.exemption(s, byHost, byPolicy), dependents: s.Dependents}
	}
	for unit, v := range verdicts {
		if !v.stale {
			continue
		}
		together := along(verdicts, unit, nil)
		switch {
		case v.exempt != "":
			o.Left = append(o.Left, Left{unit, v.exempt})
		case v.guessed:
			o.Left = append(o.Left, Left{unit, reason.RestartInterpreted})
		case slices.ContainsFunc(together, func(name string) bool { return verdicts[name].exempt != "" }):
			o.Left = append(o.Left, Left{unit, reason.RestartPropagates})
		default:
			o.Restart = append(o.Restart, together...)
		}
	}
	o.Restart = slices.Compact(slices.Sorted(slices.Values(o.Restart)))
	left := o.Left
	o.Left = nil
	for _, l := range left {
		if !slices.Contains(o.Restart, l.Unit) {
			o.Left = append(o.Left, l)
		}
	}
	ordering.Sort(o.Left, func(a, b Left) int { return cmp.Compare(a.Unit, b.Unit) })
	return o
}

// along adds a unit to a list, with the running units that systemd restarts together with it.
func along(verdicts map[string]verdict, unit string, list []string) []string {
	v, running := verdicts[unit]
	if !running || slices.Contains(list, unit) {
		return list
	}
	list = append(list, unit)
	for _, dependent := range v.dependents {
		list = along(verdicts, dependent, list)
	}
	return list
}

// WithDependents returns some units, and the running services that systemd restarts together with them.
// A unit may be an alias, or one that services are PartOf.
func WithDependents(all []Service, units ...string) []string {
	verdicts := map[string]verdict{}
	for _, s := range all {
		verdicts[s.Unit] = verdict{dependents: s.Dependents}
	}
	named := func(name string) bool { return slices.Contains(units, name) }
	var list []string
	for _, s := range all {
		if named(s.Unit) || slices.ContainsFunc(s.Aliases, named) {
			list = along(verdicts, s.Unit, list)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(append(list, units...))))
}

// ExemptByHost returns a service in the host's restarts.never that a restart of a unit would restart, or "".
func ExemptByHost(all []Service, unit string) string {
	restarted := WithDependents(all, unit)
	for _, s := range all {
		if s.Exempt == reason.RestartNeverHost && slices.Contains(restarted, s.Unit) {
			return s.Unit
		}
	}
	return ""
}
