package converge

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// WatchPeriod is what a host needs to keep looking at an update after its order has ended: see wire.Desired.Watch.
type WatchPeriod struct {
	// Until is on the clock of StartTimes.
	Until  time.Duration     `json:"until_ns"`
	Checks wire.HealthChecks `json:"checks,omitempty"`
	// Restarted are the services that the update has restarted. Steady are those whose exits count.
	Restarted []string `json:"restarted,omitempty"`
	Steady    []string `json:"steady,omitempty"`
}

// Trouble is a lasting symptom of a host in rotation.
type Trouble struct {
	// Nonce is that of the newest update that the symptom has followed.
	Nonce  string `json:"nonce"`
	Detail string `json:"detail"`
	Fault  Fault  `json:"fault"`
	// Suspects is the result of the function Suspects.
	Suspects []packages.Package `json:"suspects,omitempty"`
	// Holds is wire.Trouble.Holds.
	Holds bool `json:"holds,omitempty"`
	// Unverified is set for an Outside symptom that leaves open whether the update works.
	Unverified bool `json:"unverified,omitempty"`
	// LeftFailed is wire.Trouble.LeftFailed. Each look decides it anew, so it is not stored.
	LeftFailed bool `json:"-"`
}

// Watched returns the updates that the host is to look at now, oldest first: the one in its soak, and
// those in their watch period. now is CLOCK_BOOTTIME.
func (j *Journal) Watched(now time.Duration) (sets []InstalledSet) {
	for _, set := range j.Installed {
		soaking := j.Watching() && set.Nonce == j.Update.Nonce
		inWatchPeriod := set.Watch != nil && j.StartTimes.Before+now < set.Watch.Until
		if soaking || inWatchPeriod {
			sets = append(sets, set)
		}
	}
	return sets
}

// ChecksOf returns the policies' checks that the host repeats for some watched updates.
func (j *Journal) ChecksOf(sets []InstalledSet) (all wire.HealthChecks) {
	if j.Watching() {
		all = slices.Clone(j.WatchChecks())
	}
	for _, set := range slices.Backward(sets) {
		if set.Watch == nil {
			continue
		}
		for _, check := range set.Watch.Checks {
			if !slices.Contains(all, check) && len(all) < wire.MaxHealthChecks {
				all = append(all, check)
			}
		}
	}
	return all
}

// withoutEndedWatches forgets the watch periods that are over, so that the journal does not grow with them.
func withoutEndedWatches(installed []InstalledSet, clock time.Duration) []InstalledSet {
	installed = slices.Clone(installed)
	for i, set := range installed {
		if set.Watch != nil && set.Watch.Until <= clock {
			installed[i].Watch = nil
		}
	}
	return installed
}

// suspects returns the likeliest causes of a symptom among some units, and none if nothing points at any.
// The update of the failed service itself comes before its libraries, which nearly every update includes.
func (p *Plan) suspects(units Units, f Fault) Units {
	own := p.containing(f.Owners).among(units)
	if len(own) == 1 {
		return own
	}
	return own.plus(p.containing(f.Libraries).among(units))
}

// Suspects returns the packages of some installed sets that may have caused a symptom in rotation.
// It returns none if the failed service uses none of them. planOf returns nil for a set whose plan is lost.
func Suspects(sets []InstalledSet, planOf func(InstalledSet) *Plan, f Fault) []packages.Package {
	if f.Symptom.Code.Outside() {
		return nil
	}
	var all Plan
	for _, set := range slices.Backward(sets) {
		if p := planOf(set); p != nil {
			for _, unit := range p.all().minus(set.Without) {
				all.Units = append(all.Units, p.Units[unit])
			}
		}
	}
	inReach := all.all().minus(all.unrelated(f))
	units := all.suspects(inReach, f)
	if len(units) == 0 {
		units = inReach
	}
	if pkgs := all.PackagesOf(units); len(pkgs) <= wire.MaxSuspects {
		return pkgs
	}
	var firsts []packages.Package // one package names its update
	for _, unit := range units[:min(len(units), wire.MaxSuspects)] {
		pkgs := all.Units[unit].Packages
		firsts = append(firsts, pkgs[:min(len(pkgs), 1)]...)
	}
	return firsts
}

// EarlierTrouble returns a service's failure that has outlasted the undo of the last order, as a trouble of the earlier
// updates in their watch period. One of those may have struck late, and a host that stays drained makes no looks.
func (j *Journal) EarlierTrouble(now time.Duration, planOf func(InstalledSet) *Plan) (t Trouble, found bool) {
	u := j.Update
	if u.Search == nil || IsLocal(u.Nonce) {
		return t, false
	}
	e := u.Search.Verdict.Evidence
	ofService := e.Symptom.Unit != "" && !e.Symptom.Code.OfCheck() && !e.Symptom.Code.Outside()
	earlier := slices.DeleteFunc(j.Watched(now), func(set InstalledSet) bool { return set.Nonce == u.Nonce })
	if !e.Persisted || !ofService || len(earlier) == 0 {
		return t, false
	}
	t = Trouble{Nonce: earlier[len(earlier)-1].Nonce, Detail: cmp.Or(u.Broke, u.Cause), Fault: Fault{Symptom: e.Symptom, Stopped: u.Failed()}}
	t.Suspects = Suspects(earlier, planOf, t.Fault)
	return t, len(t.Suspects) > 0
}

// Troubles returns Report.Troubles. Those that may be an update's fault come first, and each kind is oldest first.
func (j *Journal) Troubles(o *Observed) (all []wire.Trouble) {
	troubles := o.Update.Troubles
	fits := fittingReport(troubles)
	for _, outside := range []bool{false, true} {
		for i, t := range troubles {
			if fits[i] && t.Fault.Symptom.Code.Outside() == outside {
				all = append(all, wire.Trouble{Nonce: t.Nonce, Symptom: t.Fault.Symptom, Detail: wire.Line(t.Detail, wire.MaxSymptom),
					UnitLog: wire.Plain(t.Fault.UnitLog, wire.MaxUpdateLog), Suspects: t.Suspects, Holds: t.Holds, LeftFailed: t.LeftFailed})
			}
		}
	}
	return all
}

// fittingReport returns for each trouble whether a report has room for it. The room goes to the gravest, and among
// those to the newest, because the server has already heard of the older ones.
func fittingReport(troubles []Trouble) []bool {
	fits, left, suspects := make([]bool, len(troubles)), wire.MaxTroubles, wire.MaxSuspects
	for g := range gravities {
		for i, t := range slices.Backward(troubles) {
			hasRoom := left > 0 && len(t.Suspects) <= suspects
			if hasRoom && gravityOf(t) == g && !IsLocal(t.Nonce) {
				fits[i], left, suspects = true, left-1, suspects-len(t.Suspects)
			}
		}
	}
	return fits
}

// gravity orders the troubles for a report, the gravest first.
type gravity int

const (
	ofService gravity = iota
	ofCheck           // it may only follow from a service's
	holdingStop
	otherStop
	gravities
)

func gravityOf(t Trouble) gravity {
	switch code := t.Fault.Symptom.Code; {
	case code.Outside() && t.Holds:
		return holdingStop
	case code.Outside():
		return otherStop
	case code.OfCheck():
		return ofCheck
	}
	return ofService
}

// watched ends an update's soak. A failure is only reported: an undo needs a drain, and the budget for
// that is the server's. With a watch period the order does not fail either, because the symptom may pass.
func (t *turn) watched() bool {
	if !t.j.Watching() || t.o.ByHand {
		return false
	}
	u, troubles := *t.j.Update, t.o.Update.Troubles
	switch i := slices.IndexFunc(troubles, func(t Trouble) bool { return !t.Fault.Symptom.Code.Outside() }); {
	case i >= 0 && u.Watch == 0:
		u.Cause, u.FailedAfter = wire.Line(Unhealthy+troubles[i].Detail, maxCause), t.now-u.Since
		if u.Search != nil {
			u.Search = new(u.Search.brokeLater(t.j.Plan, u.Cause, troubles[i].Fault))
		}
		return t.advance(u.to(StepFailed), u.Cause)
	case t.now >= u.Since+max(t.o.Limits.Proven, t.j.Desired.Soak) && !t.o.Update.Undecided:
		u.Outside = slices.DeleteFunc(slices.Clone(troubles), func(x Trouble) bool { return !x.Fault.Symptom.Code.Outside() })
		return t.advance(u.to(StepDone), "package update is stable")
	}
	return false
}

// brokeLater records a failure in rotation, where the host cannot search.
func (s Search) brokeLater(p *Plan, cause string, f Fault) Search {
	inReach := s.own(s.Have).minus(p.unrelated(f))
	v := Verdict{Units: p.suspects(inReach, f), Code: reason.PackageSuspected, Detail: cause, Evidence: verdict.Evidence{Symptom: f.Symptom, Failures: 1}}
	switch len(v.Units) {
	case 0:
		v.Units = inReach
	case 1:
		v.Code = reason.PackageUnhealthy
	}
	v.Evidence.Isolated = len(v.Units) == 1
	s.Rejected = append(slices.Clone(s.Rejected), v)
	return s.noting(f)
}

// servicesToRenew returns the services that an undo has to restart because of some troubles.
func servicesToRenew(troubles []Trouble) (units []string) {
	for _, t := range troubles {
		units = unionOfUnits(units, t.Fault.Stopped)
	}
	return units
}
