package command

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// ParseStored reads the text of a stored policy. Its waves are chosen anew for each run.
func ParseStored(text string) (*policy.Policy, error) {
	if err := checkSize(text); err != nil {
		return nil, err
	}
	return policy.ParseAnyWaves([]byte(text))
}

// SamePolicy reports whether two texts differ only in comments and layout.
func SamePolicy(a, b string) bool {
	x, errX := syntax.YAML([]byte(a))
	y, errY := syntax.YAML([]byte(b))
	return errX == nil && errY == nil && bytes.Equal(x.Format(), y.Format())
}

// checkStanding checks an operator's change of a stored policy, and completes it.
func checkStanding(s *state.State, v *inventory.Inventory, c *state.Command, now time.Time) error {
	change := *c.Standing
	c.Standing, change.At = &change, now.Add(v.Basis(now).Calendar.Ahead).UTC().Round(0)
	p := s.Standing[change.Name]
	refused := func(hint, why string) error {
		return &RefusedError{Code: reason.InvalidState, Verb: state.Policy, Reason: fmt.Sprintf("policy %s %s", change.Name, why), Hint: hint}
	}
	switch kind := change.Kind; {
	case kind == state.PolicyApply && p == nil && len(s.Standing) >= state.MaxPolicies:
		return refused(`run "afloat policy delete" on one that you no longer need`, fmt.Sprintf("would exceed the limit of %d stored policies", state.MaxPolicies))
	case kind == state.PolicyApply && p != nil && SamePolicy(p.Text, change.Text):
		return &RefusedError{Code: reason.NothingToDo, Verb: state.Policy, Reason: "the same policy is already stored"}
	case kind == state.PolicyApply:
		change.Scheduled = skipAfterEdit(p, change.Text, change.At)
	case p == nil:
		return refused(`run "afloat policy list"`, "is not stored")
	case kind == state.PolicyRun && p.Suspended != "":
		return refused(`run "afloat policy resume `+change.Name+`" first`, "is suspended")
	case kind == state.PolicyResume && p.Suspended == "" && !p.Skipped.After(change.At):
		return refused("", "is not suspended, and skips no run")
	case kind == state.PolicySkip:
		return checkSkip(p, &change, refused)
	case kind == state.PolicyLimits:
		return checkEditedLimits(s, v, p, c)
	case kind == state.PolicyApprove:
		return checkPolicyApprover(p, c)
	case kind == state.PolicySuspend:
		change.Reason = strings.TrimSuffix("by "+c.By+": "+c.Reason, ": ")
	}
	return nil
}

// skipAfterEdit returns the run that an edited policy skips, or the zero time. A skip that is still to come
// moves to the next run of the new schedule, so that it leaves out exactly one. p may be nil.
func skipAfterEdit(p *state.StoredPolicy, text string, at time.Time) time.Time {
	if p == nil || !p.Skipped.After(at) {
		return time.Time{}
	}
	parsed, err := ParseStored(text)
	if err != nil {
		return time.Time{}
	}
	next := parsed.Schedule.Next(at)
	if next.IsZero() {
		return next
	}
	return LastRun(parsed, next, parsed.RunAt(next)).UTC()
}

// checkSkip finds the run to skip. A repeated command skips no second one, so that a retry cannot stop patching.
func checkSkip(p *state.StoredPolicy, change *state.PolicyChange, refused func(hint, why string) error) error {
	suspend := `to stop its rollouts for longer, run "afloat policy suspend ` + change.Name + `"`
	parsed, err := ParseStored(p.Text)
	if err != nil {
		return refused("apply it again", "cannot be read: "+err.Error())
	}
	next := p.NextRun(parsed.Schedule)
	switch {
	case p.Suspended != "":
		return refused("", "is suspended, so it has no next run")
	case next.IsZero():
		return refused(suspend, "has no scheduled time")
	case p.Skipped.After(change.At):
		return refused(suspend, "already skips the run of "+humanize.Time(p.Skipped))
	case p.Requested:
		change.Scheduled, change.Due = change.At, true
	case next.After(change.At):
		change.Scheduled = LastRun(parsed, next, parsed.RunAt(next)).UTC() // the times within a freeze make one run
	default:
		change.Scheduled = LastRun(parsed, next, parsed.RunAt(change.At)).UTC()
		change.Due = true
	}
	return nil
}

// checkPromote refuses to end a soak that is not running, or that the gate has stopped.
func checkPromote(r *rollout.Rollout) error {
	switch i, opened := r.Current(); {
	case r.Phase != rollout.PhaseRunning:
		return refuse(reason.InvalidState, state.Promote, AboutPhase, "rollout %s is %s", r.ID, r.Phase)
	case r.AwaitsApproval():
	case r.Hold.Rule != "":
		return refuse(reason.InvalidState, state.Promote, AboutPhase, "rollout %s is held: %s", r.ID, r.Hold)
	case !opened || r.Waves[i].Soaking.IsZero() && !r.CanarySoaks():
		return refuse(reason.InvalidState, state.Promote, AboutPhase, "no wave of rollout %s is soaking yet", r.ID)
	}
	return nil
}

// checkEditedLimits refuses to widen the limits of a large rollout on the word of one operator.
func checkEditedLimits(s *state.State, v *inventory.Inventory, p *state.StoredPolicy, c *state.Command) error {
	name := c.Standing.Name
	rollouts := s.Outdated(name, p.Text)
	if len(rollouts) == 0 {
		return &RefusedError{Code: reason.NothingToDo, Verb: state.Policy, Reason: "the rollouts of policy " + name + " have its limits already"}
	}
	for _, r := range rollouts {
		if !p.Approved() && ExceedsAlone(v, c.Alone, v.Selecting(r.Policy.Select)) {
			return &RefusedError{Code: reason.ApprovalRequired, Verb: state.Policy, Hint: `ask a second operator to run "afloat policy approve ` + name + `", and then repeat the command`,
				Reason: "the policy is stored, but rollout " + r.ID + " keeps its limits until a second operator has approved it"}
		}
	}
	return nil
}
