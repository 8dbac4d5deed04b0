package needs

import (
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// pendingNeeds returns the reboot or the restart that installed updates wait for, and a need for each
// stale service that is exempt from restarts. A reboot restarts all services.
func (s *Situation) pendingNeeds(installed []*Need, updates []Need) (all []Need) {
	var plain []string
	var exempt []Need
	for _, service := range s.StaleServices() {
		switch {
		case !service.Due(), service.Code == reason.RestartByReboot && s.NeedsReboot:
		case service.Code == "":
			plain = append(plain, service.Unit)
		default:
			idle := Course{State: Uncovered, Cause: Cause{Code: service.Code, Detail: "runs old code, and is not restarted: " + restart.Why(service.Code)}}
			exempt = append(exempt, s.pendingNeed(Restart, service.Unit, s.pendingCourse([]string{service.Unit}, idle, updates)))
		}
	}
	switch {
	case s.NeedsReboot:
		all = append(all, s.rebootNeed(installed, updates))
	case len(plain) > 0:
		idle := uncovered("installed updates take effect after a restart of " + humanize.List(plain, 3, len(plain)) + ", and no scheduled policy performs it")
		all = append(all, s.pendingNeed(Restart, string(Restart), s.pendingCourse(plain, idle, updates)))
	}
	return append(all, exempt...)
}

func (s *Situation) pendingNeed(fix Fix, subject string, course Course) Need {
	n := Need{Fix: fix, Subject: subject, Security: true, Severity: history.Unrated, Course: course, Wait: -1, Since: s.Pending}
	if !s.Pending.IsZero() {
		n.Due = s.PendingDue()
	}
	return n
}

// rebootNeed has the age and severity of the kernel fixes that are installed.
func (s *Situation) rebootNeed(installed []*Need, updates []Need) Need {
	idle := uncovered("installed updates take effect after a reboot, and no scheduled policy performs it")
	for _, p := range s.Policies {
		if spared := s.sparedBy(p.Policy); len(spared) > 0 {
			idle.Detail = "installed updates take effect after a reboot, which policy " + p.Name + " leaves to you: it would stop the exempt " +
				humanize.List(spared, 3, len(spared)) + ", and the host has no drain"
		}
	}
	n := s.pendingNeed(Reboot, string(Reboot), s.pendingCourse(nil, idle, updates))
	for i, fix := range installed { // the oldest first
		n.Severity = min(n.Severity, fix.Severity)
		if i == 0 {
			n.Since, n.Due, n.Wait = fix.Since, fix.Due, fix.Wait
		} else if fix.Due.Before(n.Due) {
			n.Due = fix.Due
		}
	}
	return n
}

// pendingCourse returns the course of the restart of some units, or of the reboot if there are none.
// It returns the given course if nothing performs it.
func (s *Situation) pendingCourse(units []string, course Course, updates []Need) Course {
	for _, r := range s.Rollouts {
		acting := r.ID == s.Acting
		// An order in progress may have rebooted the host already.
		rebooting := acting && r.Action == policy.Reboot
		if rebooting || s.takes(r.source, units) || acting && r.Action == policy.Packages && s.finishes(r.source, units) {
			if r.Limit != "" && r.Halt.Code != "" && s.Acting == "" { // the limit stops later runs too
				return stuck(r.Halt)
			}
			course = course.better(s.underRollout(r))
		}
	}
	for _, p := range s.Others {
		if p.Recurs && s.takes(p.Policy, units) {
			course = course.better(p.course(s.Pending, s.Now.Add(s.Ahead)))
		}
	}
	performs := map[[2]string]bool{} // by policy and rollout
	for i := range updates {         // the step after the next update may perform it too
		u := &updates[i]
		if !u.State.Moving() {
			continue
		}
		taker := [2]string{u.Policy, u.Rollout}
		if _, known := performs[taker]; !known {
			p := s.takerOf(u)
			performs[taker] = p != nil && s.follows(p, s.changedBy(u, updates), units)
		}
		if performs[taker] {
			course = course.better(u.Course)
		}
	}
	switch {
	case !course.State.Moving() || s.Acting != "":
	case s.Unwilling.Code != "":
		return stuck(s.Unwilling)
	case len(units) == 0 && s.NoReboots:
		return stuck(Cause{Code: reason.UnsupportedAction, Detail: `reboots are not enabled on the host ("afloat-agent install --reboots")`, Attention: true})
	}
	return course
}
