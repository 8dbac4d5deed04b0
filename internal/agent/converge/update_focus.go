package converge

import (
	"slices"
	"strings"
)

// While a search follows the failure of one service, the others should not pay for it. So its trials undo the other
// services' packages last, and postpone their restarts until the search ends. They have passed the first trial, and
// keep running that code.
//
// A trial that fails proves nothing while restarts are postponed, because the failed service may use one of the
// others. It restarts them, and is checked again. If that helps, the search postpones nothing any more.

// failedService returns the service whose failure the search follows, or "".
func (s Search) failedService() string {
	if !strings.HasSuffix(s.Symptom.Unit, ".service") {
		return ""
	}
	return s.Symptom.Unit
}

// Failed returns the services that have failed in a trial.
func (u Update) Failed() []string {
	if u.Search == nil {
		return nil
	}
	return u.Search.Services
}

// postponed returns those of the stale services that this trial does not restart yet.
func (u Update) postponed(stale []string) []string {
	s := u.Search
	followsOneService := s != nil && !s.Entangled && s.failedService() != ""
	if !followsOneService {
		return nil
	}
	noTrialMayFollow := u.Undo || s.Last || len(s.risked()) > 0
	if noTrialMayFollow {
		return nil
	}
	return withoutUnits(stale, u.Units, []string{s.failedService()})
}

// catchUp restarts the postponed services. After a failure, it restarts the trial's own services again too.
func (u Update) catchUp(failed bool) Update {
	u.CaughtUp = failed
	if !failed {
		u.Units = nil
	}
	u.Units, u.Postponed = unionOfUnits(u.Units, u.Postponed), nil
	return u.to(StepRestart)
}

// maxLeadTrials is how many trials may follow a lead.
const maxLeadTrials = 3

// lead returns the first of Leads that is still a suspect, with the suspects that need it, or nil.
// Anyone who can write to a log can name a file there, so a lead never undoes a data store.
func (s Search) lead(p *Plan, suspects Units) Units {
	if s.Installations > maxLeadTrials {
		return nil
	}
	for _, unit := range s.Leads {
		out := p.WithDependents(Units{unit}.among(suspects)).among(suspects)
		if len(out) > 0 && len(out) < len(suspects) && len(out.among(p.dataStores())) == 0 {
			return out
		}
	}
	return nil
}

// leadsOf returns the units of some binary packages, in the same order.
func (p *Plan) leadsOf(names []string) (units []int) {
	for _, name := range names {
		for _, unit := range p.containing([]string{name}) {
			if !slices.Contains(units, unit) {
				units = append(units, unit)
			}
		}
	}
	return units
}

// spared returns the units to undo late, and those to undo last, each with all that they need: the packages of the
// other services, and the data stores. It leaves out the owners of the failed service.
func (s Search) spared(p *Plan) (late, last Units) {
	last = p.dataStores()
	late = last
	if s.failedService() != "" {
		late = last.plus(p.where(func(u PlanUnit) bool { return u.Serves }))
	}
	if len(s.Guesses) > 0 {
		late, last = late.minus(s.Guesses[0]), last.minus(s.Guesses[0])
	}
	return p.withNeeds(late), p.withNeeds(last)
}
