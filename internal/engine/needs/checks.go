package needs

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// applyChecks blocks a need, and its updates, if the checks or restart rules of the policy that would take it keep the host from starting.
func (s *Situation) applyChecks(n *Need, causes []Cause) {
	unhindered := s.PolicyChecks == wire.ChecksOn && len(s.FailedChecks) == 0 && !s.IgnoresRestarts
	if !n.State.Moving() && n.Code != reason.RolloutStalled || s.Offline || unhindered {
		return
	}
	p := s.takerOf(n)
	if p == nil {
		return
	}
	cause := cmp.Or(s.checksCause(n, p), s.restartRulesCause(p))
	if cause.Code == "" {
		return
	}
	n.Course = stuck(cause)
	for _, i := range n.Updates {
		if causes[i].Code == "" {
			causes[i] = n.Cause
		}
	}
}

func (s *Situation) checksCause(n *Need, p *policy.Policy) Cause {
	if len(p.Checks) == 0 {
		return Cause{}
	}
	if b := eligible.CannotCheck(s.PolicyChecks); b != nil {
		return Cause{Code: b.Code, Detail: b.Reason, Policy: p.Name, Attention: true}
	}
	if f := s.FailedChecks.Of(p); f != nil && (!f.Retry.IsZero() || !n.Since.After(f.At)) { // an old failure says nothing about a new need
		return Cause{Code: reason.HostSetAside, Detail: f.Reason, Rollout: f.Rollout, Policy: p.Name, Attention: true}
	}
	return Cause{}
}

func (s *Situation) restartRulesCause(p *policy.Policy) Cause {
	if !s.IgnoresRestarts || !p.Restarts.Explicit() || p.Target.CVE {
		return Cause{}
	}
	b := eligible.CannotFollowRestartRules()
	return Cause{Code: b.Code, Detail: b.Reason, Policy: p.Name, Attention: true}
}

// takerOf returns the policy under which a moving need is met, or nil.
func (s *Situation) takerOf(n *Need) *policy.Policy {
	for _, r := range s.Rollouts {
		if r.ID == n.Rollout {
			return r.source
		}
	}
	for _, p := range slices.Concat(s.Policies, s.Others) {
		if p.Name == n.Policy {
			return p.Policy
		}
	}
	return nil
}
