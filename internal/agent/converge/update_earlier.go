package converge

import (
	"slices"

	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// A service that an update has not restarted loads it at some later start, which may be part of another update.
// If it fails then, the updates that it had not loaded join that search, as further units after those of the plan.
//
// They are installed from the start, so "nothing of this update" still has them. They are undone after the plan's
// own suspects, unless a log points at one, and installed again if the host fails without them too.

// Earlier is an update from an earlier order that a failed service had not loaded before.
type Earlier struct {
	// Packages and Sources are those of its newest version.
	Packages []packages.Package `json:"packages"`
	Sources  []string           `json:"sources,omitempty"`
	// Undo takes back each version that the service had not loaded, the newest first.
	Undo []Work `json:"undo"`
}

// maxEarlier bounds the earlier updates of one search.
const maxEarlier = 64

func sharePackage(a, b []packages.Package) bool {
	return slices.ContainsFunc(a, func(p packages.Package) bool {
		return slices.ContainsFunc(b, func(q packages.Package) bool { return p.Compare(q) == 0 })
	})
}

// joinedBy returns the plan with the earlier updates of a search, which may be nil. A newer version of one needs it.
func (p *Plan) joinedBy(s *Search) *Plan {
	if s == nil || len(s.Earlier) == 0 || len(p.Units) != s.Own {
		return p
	}
	joined := *p
	joined.Units = slices.Clone(p.Units)
	for _, e := range s.Earlier {
		for i, own := range p.Units {
			if sharePackage(own.Packages, e.Packages) {
				joined.Units[i].Needs = append(slices.Clip(joined.Units[i].Needs), len(joined.Units))
			}
		}
		joined.Units = append(joined.Units, PlanUnit{Packages: e.Packages, Sources: e.Sources})
	}
	return &joined
}

// earlier returns the units that have joined the search.
func (s Search) earlier() (units Units) {
	for i := range s.Earlier {
		units = append(units, s.Own+i)
	}
	return units
}

// own returns those of some units that belong to the update itself.
func (s Search) own(units Units) Units { return units.minus(s.earlier()) }

// suspectsEarlier reports whether the trial has an earlier update that no trial has cleared, and that a later one may undo.
func (s Search) suspectsEarlier() bool {
	return !s.Last && len(s.Want.among(s.earlier()).minus(s.Good)) > 0
}

// fallback returns the trial that ends an abandoned search: the host as it was, unless it is known to work with less.
func (s Search) fallback() Units {
	if s.Passed {
		return s.Good.among(s.earlier())
	}
	return s.earlier()
}

// TakesEarlier reports whether earlier updates would join the search if the present trial failed. Once a trial has
// passed, they are suspects only if the same combination fails, as when a postponed restart is caught up.
func (u Update) TakesEarlier() bool {
	s := u.Search
	if s == nil || s.Last || len(s.Fixed) > 0 {
		return false
	}
	undoing := u.Step == StepChange && len(s.unwanted()) > 0
	return !undoing && (!s.Passed || s.passedBefore())
}

// joining adds the earlier updates of a fault. What the search has concluded about that service without them is void.
func (s Search) joining(p *Plan, f Fault) Search {
	before := len(s.Earlier)
	for _, e := range f.Earlier {
		known := slices.ContainsFunc(s.Earlier, func(old Earlier) bool { return sharePackage(old.Packages, e.Packages) })
		if !known && len(s.Earlier) < maxEarlier {
			unit := Units{len(p.Units) + len(s.Earlier)}
			s.Own, s.Earlier, s.Want, s.Have = len(p.Units), append(slices.Clip(s.Earlier), e), s.Want.plus(unit), s.Have.plus(unit)
		}
	}
	if len(s.Earlier) > before {
		s.Good, s.Passed = nil, false
		s.Rejected = slices.DeleteFunc(slices.Clone(s.Rejected), func(v Verdict) bool { return v.Evidence.Symptom.Same(f.Symptom) && !v.Retested })
	}
	return s
}

// workOn returns the calls of the package manager that install or undo some units. of is the update itself.
func (s Search) workOn(of InstalledSet, units Units, undo bool) (all []Work) {
	if own := s.own(units); len(own) > 0 {
		all = []Work{{Of: of, Undo: undo, Units: own}}
	}
	for _, unit := range units.among(s.earlier()) {
		for _, w := range s.Earlier[unit-s.Own].Undo {
			if last := len(all) - 1; last >= 0 && all[last].Of.Nonce == w.Of.Nonce {
				all[last].Units = all[last].Units.plus(w.Units)
			} else {
				all = append(all, Work{Of: w.Of, Undo: undo, Units: w.Units})
			}
		}
	}
	if !undo {
		slices.Reverse(all)
	}
	return all
}

// undoneEarlier returns the earlier updates that the host does not have now.
func (s Search) undoneEarlier() Units { return s.earlier().minus(s.Have).minus(s.Dirty) }

// afterEarlier returns the installed sets with the present state of a search's earlier updates. s may be nil.
func afterEarlier(installed []InstalledSet, s *Search) []InstalledSet {
	if s == nil || len(s.Earlier) == 0 {
		return installed
	}
	installed = slices.Clone(installed)
	for n, e := range s.Earlier {
		for _, w := range e.Undo {
			i := slices.IndexFunc(installed, func(set InstalledSet) bool { return set.Nonce == w.Of.Nonce })
			switch {
			case i < 0:
			case s.undoneEarlier().has(s.Own + n):
				installed[i].Without = installed[i].Without.plus(w.Units)
			default:
				installed[i].Without = installed[i].Without.minus(w.Units)
			}
		}
	}
	return installed
}

// UndoneEarlier is an earlier update that a search has taken back.
type UndoneEarlier struct {
	Earlier
	Why packages.LeftOut
}

// UndoneEarlier returns the earlier updates that the newest update has taken back, once it has ended.
func (j *Journal) UndoneEarlier() (all []UndoneEarlier) {
	u := j.Update
	searchEnded := u != nil && !u.Active() && u.Search != nil
	if !searchEnded || !j.Plan.isFor(u.Nonce) {
		return nil
	}
	s := u.Search
	for _, v := range u.verdicts(j.Plan.joinedBy(s)) {
		for _, unit := range v.Units.among(s.undoneEarlier()) {
			all = append(all, UndoneEarlier{s.Earlier[unit-s.Own], packages.LeftOut{Code: v.Code, Detail: v.Detail, Evidence: v.Evidence}})
		}
	}
	return all
}

// Searches reports whether an earlier update of a package has joined the search of an active update. u may be nil.
func (u *Update) Searches(name string) bool {
	return u.Active() && u.Search != nil && slices.ContainsFunc(u.Search.Earlier, func(e Earlier) bool {
		return slices.ContainsFunc(e.Packages, func(p packages.Package) bool { return p.Name == name })
	})
}

// WithUnloaded returns the description of a failure that ends with a Fault.Unloaded, and fits in a report's symptom.
func WithUnloaded(failure, unloaded string) string {
	if unloaded == "" || failure == "" {
		return failure
	}
	note := wire.Line("; "+unloaded, wire.MaxSymptom*3/4)
	return wire.Line(failure, wire.MaxSymptom-len(note)) + note
}
