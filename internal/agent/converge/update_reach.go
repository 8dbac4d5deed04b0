package converge

import (
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// A service's own user can take it down in exactly the trials that have some update, and so forge any sequence of
// failures. Therefore only the updates that such a service uses are suspects. The others stay in every trial. If the
// service fails with those alone, its symptom is unexplained: the checks ignore it, and the result names it.

// basePackages matches what any service may use without mapping it or depending on it: the service manager, the
// message bus, security policies, name services, trusted certificates, time zones and locales.
var basePackages = lazy.Regexp(`^((lib)?systemd|init-system-helpers|sysvinit|dbus|apparmor|selinux-policy|crypto-policies|` +
	`libpam|pam$|libnss-|sssd|nscd|resolvconf|ca-certificates|tzdata|locales|glibc-)`)

// Narrowed reports whether the fault rules out some updates as its cause.
func (f Fault) Narrowed() bool { return len(f.Unrelated) > 0 || f.Taken != "" }

// Describing adds to the description of a failure who holds the service's port.
func (f Fault) Describing(failure string) string {
	if f.Taken == "" {
		return failure
	}
	return failure + " (" + f.Taken + ")"
}

// unrelated returns the units that cannot have caused a fault. It returns none unless the fault says which they are.
func (p *Plan) unrelated(f Fault) Units {
	switch {
	case !f.Narrowed(), f.Lasting:
		return nil
	case f.Taken != "":
		return p.all()
	}
	inReach := func(x packages.Package) bool {
		usedByAll := packages.BringsKernel(x.Name) || networkPackages().MatchString(x.Name) || basePackages().MatchString(x.Name)
		return usedByAll || !slices.Contains(f.Unrelated, x.Name)
	}
	return p.where(func(u PlanUnit) bool { return !u.Kernel && !slices.ContainsFunc(u.Packages, inReach) })
}

// Unexplained returns the symptoms of the services that the update's checks ignore. u may be nil.
func (u *Update) Unexplained() []verdict.Observation {
	switch {
	case u == nil:
		return nil
	case u.Search == nil:
		return u.Outlasting
	}
	return u.Search.Unexplained
}

func (u Update) ignores(unit string) bool {
	return slices.ContainsFunc(u.Unexplained(), func(o verdict.Observation) bool { return o.Unit == unit })
}

// sparingUnexplained keeps a trial from restarting the services that it ignores. One whose configuration fails still runs.
func (u Update) sparingUnexplained(x Outdated) (Update, Outdated) {
	for _, o := range u.Unexplained() {
		u.Units, x.Restart = withoutUnits(u.Units, []string{o.Unit}), withoutUnits(x.Restart, []string{o.Unit})
		if o.Code == verdict.ConfigFails || o.Code == verdict.LinkFails {
			u.Services.Left = append(slices.Clip(u.Services.Left), restart.Left{Unit: o.Unit, Code: reason.ConfigTestFailed})
		}
	}
	return u, x
}

// lacksSuspects reports whether a trial has failed although all that it adds to Good is unrelated to the failure.
func (s Search) lacksSuspects() bool {
	return len(s.Unrelated) > 0 && len(s.Retest) == 0 && len(s.Want.minus(s.Good).minus(s.Unrelated)) == 0
}

// onlyUnrelated reports whether the trial does without every update that the failed service uses, as far as it can.
func (s Search) onlyUnrelated() bool {
	return len(s.Unrelated) > 0 && len(s.Want.minus(s.Unrelated).minus(s.Fixed)) == 0
}

// withoutRelated returns the trial that follows a failure without suspects. The earlier results about that service
// cannot be trusted, so all updates that it uses are left out together. Its symptom is unexplained if the failed trial
// had none of them already, and was not short of time.
func (s Search) withoutRelated(p *Plan, v Verdict, hadFullTime bool) Search {
	symptom, related := v.Evidence.Symptom, s.stage(p)
	unexplained := s.onlyUnrelated() && hadFullTime
	var others []Verdict
	for _, old := range s.Rejected {
		ofService := old.Evidence.Symptom.Unit == symptom.Unit && len(old.Units.among(s.Unrelated.plus(s.Fixed))) == 0
		if ofService && old.Code != reason.RevertFailed {
			related = related.plus(old.Units)
		} else {
			others = append(others, old)
		}
	}
	v = v.undecided()
	v.Units, v.Evidence.Persisted, v.Tests = related.minus(s.Unrelated).minus(s.Fixed), unexplained, nil
	if unexplained { // undoing them has not helped, and no later run would bring them back at once
		v.Units = s.own(v.Units)
	}
	if len(v.Units) > 0 {
		others = append(others, v)
	}
	s.Rejected, s.Bad, s.Good = others, nil, s.Good.minus(p.WithDependents(v.Units))
	if unexplained {
		s.Unexplained, s.Unrelated = append(slices.Clip(s.Unexplained), verdict.Observation{Symptom: symptom, Text: WithUnloaded(v.Detail, s.Unloaded)}), nil
	}
	if unexplained && s.Symptom == symptom { // the next trials do not follow that service
		s.Symptom = verdict.Symptom{}
	}
	next := s.next(p)
	if slices.Equal(next.Want, s.Want) {
		next.Installations = s.Installations
	}
	return next
}

// outlastsUndo reports whether a service still fails after a lone host has undone all that it uses of the newest update.
// Such a host has no operator to release it, so it must not stop patching for that.
func (u Update) outlastsUndo(p *Plan, f Fault) bool {
	byLoneHost := IsLocal(u.Nonce) && !u.Guarded
	ofNewest := len(u.Undoes) == 1 && p.isFor(u.Undoes[0].Of.Nonce)
	checksFailed := u.Step == StepVerify && !u.ignores(f.Symptom.Unit)
	if !byLoneHost || !ofNewest || !checksFailed {
		return false
	}
	unrelated, undo := p.unrelated(f), u.Undoes[0]
	return len(unrelated) > 0 && len(p.all().minus(undo.Of.Without).minus(undo.Units).minus(unrelated)) == 0
}

// ignoring repeats an undo and its checks, without one service.
func (u Update) ignoring(o verdict.Observation) Update {
	u.Outlasting, u.TrialState = append(slices.Clip(u.Outlasting), o), TrialState{Undo: true}
	return u.to(StepChange)
}

// AsUnexplained returns the trouble as one that accuses no update. It holds a rollout all the same.
func (t Trouble) AsUnexplained() Trouble {
	t.Detail = UnexplainedDetail(t.Detail)
	t.Fault.Symptom.Code, t.Fault.Unrelated, t.Holds, t.Unverified = verdict.Unexplained, nil, true, true
	return t
}

// UnexplainedDetail describes a failure as unexplained.
func UnexplainedDetail(failure string) string {
	return strings.TrimPrefix(failure, Unhealthy) + ", and no update that it uses explains that"
}
