package eligible

import (
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// IgnoresRestartRules reports whether a host's agent is known to be too old for restart rules. The first
// report after a start of any agent has too few fields to tell.
func IgnoresRestartRules(r *wire.Report) bool {
	if r.RestartRules || r.Services != nil {
		return false
	}
	listed := r.Updates.Digest != "" || r.Updates.Error != ""
	oldProtocol := r.Protocol != 0 && r.Protocol < wire.UpdatesProtocol
	return listed || oldProtocol || len(r.Pending.Restart) > 0
}

// CannotFollowRestartRules returns the blocker of a host whose agent would ignore the restarts of a policy.
func CannotFollowRestartRules() *Blocker {
	return Blocked(KindAbility, "you upgrade afloat-agent on the host, for example with a policy that has no restarts",
		"the agent is too old to follow the policy's restart rules").WithCode(reason.AgentTooOld)
}

// unruly returns why the policy's restart rules keep a host from starting a task, or nil.
func (e *Terms) unruly(r *wire.Report, t *Task) *Blocker {
	restarts := t.Does() == wire.ActionPackages || t.Does() == wire.ActionServices
	switch {
	case r.Services != nil || !restarts || !e.Rollout.Policy.Restarts.Explicit():
		return nil
	case IgnoresRestartRules(r):
		return CannotFollowRestartRules()
	}
	return Blocked(KindAbility, "the agent sends the list", "the agent has not sent its list of services yet").WithCode(reason.UpdateListPending)
}

// needsRestart reports whether "restart: needed" has something to restart on a host.
func (e *Terms) needsRestart(r *wire.Report) bool {
	rules, running := e.Rollout.Policy.Restarts, r.RunningServices()
	if len(running) > len(r.Services.List()) { // the description is incomplete, so it is no key
		return len(rules.Needed(running).Restart) > 0
	}
	needed, known := e.restarts[r.Services]
	if !known {
		if e.restarts == nil || len(e.restarts) >= maxChoices {
			e.restarts = map[*wire.Services]bool{}
		}
		needed = len(rules.Needed(running).Restart) > 0
		e.restarts[r.Services] = needed
	}
	return needed
}
