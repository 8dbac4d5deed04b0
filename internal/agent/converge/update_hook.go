package converge

import (
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// HookError is the error of a StepChange that changed the packages, after which the administrator's hook failed.
type HookError struct {
	Err error
	// Exited is set if the hook ran to its end, so that its failure may be a verdict on the packages.
	Exited bool
}

func (e *HookError) Error() string { return e.Err.Error() }

// LastWork reports whether Work completes the combination on trial, so that restarts or a reboot come next.
func (u Update) LastWork() bool {
	if u.Search == nil {
		return true
	}
	u.Search = new(u.Search.worked(true))
	return len(u.Work()) == 0
}

// Changes returns what the current trial changes compared with the start of the update, or what an undo takes back.
func (u Update) Changes() []Work {
	s := u.Search
	if s == nil {
		return u.Work()
	}
	own := Work{Of: u.Of, Units: s.own(s.Want)}
	if u.Undo {
		own = Work{Of: u.Of, Undo: true}
	}
	return append([]Work{own}, s.workOn(u.Of, s.earlier().minus(s.Want), true)...)
}

// hookFailed goes on without a reboot. An undo is finished, because the host must be able to return to
// rotation. A hook that fails with both the new and the old packages is no evidence against an update.
func (u Update) hookFailed(p *Plan, x Outdated, e *HookError) Update {
	u = u.changed(p, x, false, "")
	switch {
	case !u.Undo && e.Exited:
		u.HookFailed = true
		return u.trialFailed(p, reason.PackageInstallFailed, e.Error(), Fault{Symptom: verdict.Symptom{Code: verdict.HookRejected}})
	case !u.Undo:
		return u.abandon(reason.HookFailed, e.Error())
	case u.HookFailed && u.Search != nil:
		u.Search = new(u.Search.abandon(Verdict{Code: reason.HookFailed, Detail: wire.Line(e.Error(), wire.MaxLeftOutDetail)}))
		u.Search.Rejected = nil
	}
	return u
}
