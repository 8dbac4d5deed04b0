package needs

import (
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// pendingNeeds returns the reboot or the restart that installed updates wait for. A reboot restarts
// all services, and has the age and severity of the kernel fixes that are installed.
func (s *Situation) pendingNeeds(installed []*Need, updates []Need) []Need {
	if !s.NeedsReboot && !s.NeedsRestart {
		return nil
	}
	n := Need{Fix: Restart, Security: true, Severity: history.Unrated, Wait: -1, Since: s.Pending}
	if !s.Pending.IsZero() {
		n.Due = s.PendingDue()
	}
	if s.NeedsReboot {
		n.Fix = Reboot
		for i, fix := range installed { // the oldest first
			if n.Severity = min(n.Severity, fix.Severity); i == 0 {
				n.Since, n.Due, n.Wait = fix.Since, fix.Due, fix.Wait
			} else if fix.Due.Before(n.Due) {
				n.Due = fix.Due
			}
		}
	}
	n.Subject, n.Course = string(n.Fix), s.pendingCourse(n.Fix, updates)
	return []Need{n}
}

// takes reports whether a target performs a pending reboot or restart.
func takes(t policy.Target, fix Fix) bool {
	return t.Action == policy.Reboot && !t.Subset() || t.Action == policy.Kernel || t.Action == policy.Replace || fix == Restart && t.Action == policy.Restart && t.Name == wire.Needed
}

// follows reports whether the step after an update performs a pending reboot or restart.
func follows(then packages.Then, fix Fix) bool {
	return then == packages.ThenReboot || then == packages.ThenRestartOrReboot || fix == Restart && then == packages.ThenRestart
}

func (s *Situation) pendingCourse(fix Fix, updates []Need) Course {
	course := uncovered("installed updates take effect after a " + string(fix) + ", and no scheduled policy performs it")
	for _, r := range s.Rollouts {
		if takes(r.Target, fix) || r.Action == policy.Packages && r.ID == s.Acting && follows(r.Then, fix) {
			if r.Limit != "" && r.Halt.Code != "" && s.Acting == "" { // the limit stops later runs too
				return stuck(r.Halt)
			}
			course = course.better(s.underRollout(r))
		}
	}
	for _, p := range s.Others {
		if takes(p.Target, fix) && p.Recurs {
			course = course.better(p.course(s.Pending, s.Now.Add(s.Ahead)))
		}
	}
	for i := range updates { // the step after the next update performs it too
		u := &updates[i]
		if u.State.Moving() && (slices.ContainsFunc(s.Policies, func(p *Policy) bool { return p.Name == u.Policy && follows(p.Packages.Then, fix) }) ||
			slices.ContainsFunc(s.Rollouts, func(r *Rollout) bool { return r.ID == u.Rollout && follows(r.Then, fix) })) {
			course = course.better(u.Course)
		}
	}
	switch {
	case !course.State.Moving() || s.Acting != "":
	case s.Unwilling.Code != "":
		return stuck(s.Unwilling)
	case fix == Reboot && s.NoReboots:
		return stuck(Cause{Code: reason.UnsupportedAction, Detail: `reboots are not enabled on the host ("afloat-agent install --reboots")`, Attention: true})
	}
	return course
}
