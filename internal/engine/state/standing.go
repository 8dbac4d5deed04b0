package state

import (
	"cmp"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/cve"
)

// MaxPolicies limits how many policies are stored.
const MaxPolicies = 200

// StoredPolicy is a stored policy. Its times are those of the wall clock.
type StoredPolicy struct {
	Text string `json:"text"`
	// By and Person applied the text, and count as the operator who starts its scheduled runs.
	By      string    `json:"by"`
	Person  string    `json:"person,omitempty"`
	Applied time.Time `json:"applied"`
	// Approver is the second operator who has approved the text, if any.
	Approver Actor `json:"approver,omitzero"`
	// Limited is set if a key that is limited to some hosts applied the text.
	Limited bool `json:"limited,omitempty"`
	// Suspended says who suspended the policy, and why. It is "" for an active one.
	Suspended string `json:"suspended,omitempty"`
	// Requested is set while a run is due regardless of the schedule.
	Requested bool `json:"requested,omitempty"`
	// Requester asked for the run that is due, and counts as the operator who starts it.
	Requester Actor `json:"requester,omitzero"`
	// Handled is the moment up to which all scheduled times have been dealt with.
	Handled time.Time `json:"handled"`
	// Skipped is the scheduled time of the last run that an operator has skipped.
	Skipped time.Time `json:"skipped,omitzero"`
	// Announced is the scheduled time that was announced last.
	Announced time.Time `json:"announced,omitzero"`
	// Owed is the last scheduled time, while the versions that packages.from proves for it are late.
	Owed time.Time `json:"owed,omitzero"`
	// Retry is when a monthly run that was given up is tried again. It is never after the next scheduled time.
	Retry time.Time `json:"retry,omitzero"`
	// Refresh is the request that a due run waits for, if any.
	Refresh ListRefresh `json:"refresh,omitzero"`
	// Rollout is the latest run.
	Rollout string `json:"rollout,omitempty"`
	// Outcome is what came of the latest attempt to run.
	Outcome PolicyOutcome `json:"outcome,omitzero"`
	// Open are the CVEs with a deadline that are open on the hosts of a feed policy. The map is replaced, never changed.
	Open map[cve.ID]OpenCVE `json:"open,omitempty"`
}

// PolicyOutcome is the result of an attempt to run a policy.
type PolicyOutcome struct {
	Kind   Kind        `json:"kind"`
	Code   reason.Code `json:"code,omitempty"`
	Reason string      `json:"reason,omitempty"`
	// At is when the attempt was made. While a policy is blocked or stuck, it is when that began.
	At time.Time `json:"at"`
	// Queued is set while a blocked run waits for something that ends by itself.
	Queued bool `json:"queued,omitempty"`
}

// continuedBy reports whether a change prolongs the same wait, so that the wait keeps its start.
// A queued run begins a new wait when it queues for something else.
func (o PolicyOutcome) continuedBy(c PolicyChange) bool {
	if o.Kind != Blocked || o.Queued != c.Queued {
		return false
	}
	return !c.Queued || o.Code == c.Code
}

// Kind says what a change does.
type Kind string

// Changes by an operator.
const (
	PolicyApply   Kind = "apply"
	PolicyRun     Kind = "run"
	PolicySkip    Kind = "skip"
	PolicySuspend Kind = "suspend"
	PolicyResume  Kind = "resume"
	PolicyDelete  Kind = "delete"
	PolicyApprove Kind = "approve"
	// PolicyLimits gives the limits of the stored text to the policy's rollouts.
	PolicyLimits Kind = "limits"
)

// Outcomes of the scheduler.
const (
	Started Kind = "started" // the same record starts the rollout
	Idle    Kind = "idle"    // there was nothing to do
	Blocked Kind = "blocked" // the run cannot start, and is retried
	Stuck   Kind = "stuck"   // it has been blocked for too long
)

// Surveyed replaces Policy.Open. It is no outcome.
const Surveyed Kind = "surveyed"

// Steps of the scheduler before a run. They leave the outcome as it is, so a queued run keeps its place.
const (
	Announced  Kind = "announced"
	Refreshing Kind = "refreshing" // the same record requests the refresh
	Refreshed  Kind = "refreshed"  // the wait for it has ended without a new outcome
)

// ByScheduler reports whether the kind is an outcome, or a step before a run that is audited.
func (k Kind) ByScheduler() bool {
	switch k {
	case Started, Idle, Blocked, Stuck, Announced, Refreshing:
		return true
	}
	return false
}

// PolicyChange is one change of one policy.
type PolicyChange struct {
	Name string    `json:"name"`
	Kind Kind      `json:"kind"`
	At   time.Time `json:"at"`
	// Text is the policy, for Apply.
	Text string `json:"text,omitempty"`
	// Limited is that of StoredPolicy, for Apply.
	Limited bool `json:"limited,omitempty"`
	// Due is Policy.Requested after Apply. For Stuck it means that the run is still retried, and for PolicySkip that the run was waiting to start.
	Due    bool        `json:"due,omitempty"`
	Code   reason.Code `json:"code,omitempty"`
	Reason string      `json:"reason,omitempty"`
	// Queued is that of Outcome, for Blocked.
	Queued bool `json:"queued,omitempty"`
	// Scheduled is StoredPolicy.Announced for Announced, StoredPolicy.Skipped for PolicySkip and PolicyApply, and StoredPolicy.Owed for an outcome.
	Scheduled time.Time `json:"scheduled,omitzero"`
	// Retry is StoredPolicy.Retry, for an outcome.
	Retry time.Time `json:"retry,omitzero"`
	// Refresh is the request, for Refreshing.
	Refresh ListRefresh `json:"refresh,omitzero"`
	// Pardon is set for Started if the crashes of the run that it supersedes have been explained.
	Pardon bool `json:"pardon,omitempty"`
	// Open has the deadline of each open CVE, for Surveyed.
	Open map[cve.ID]time.Duration `json:"open,omitempty"`
}

// Actor is who made a change.
type Actor struct {
	By     string `json:"by"`
	Person string `json:"person,omitempty"`
}

// Starter returns the operator who counts as starting the next run.
func (p *StoredPolicy) Starter() Actor { return cmp.Or(p.Requester, Actor{p.By, p.Person}) }

// NextRun returns the first time that has not been handled, or the zero time if the schedule has none.
// A retry lapses if the schedule was edited to another weekday or hour.
func (p *StoredPolicy) NextRun(schedule policy.Schedule) time.Time {
	if !p.Retry.IsZero() && p.Retry.Equal(schedule.Retry(p.Handled)) {
		return p.Retry
	}
	return p.ScheduledAfter(schedule, p.Handled)
}

// ScheduledAfter returns the first scheduled time after t that is not skipped, or the zero time.
func (p *StoredPolicy) ScheduledAfter(schedule policy.Schedule, t time.Time) time.Time {
	return schedule.Next(Later(t, p.Skipped))
}

// Policies are the stored policies by name.
type Policies map[string]*StoredPolicy

// Change applies c. rollout is the ID of the rollout that the same record starts.
func (all Policies) Change(c PolicyChange, who Actor, rollout string) error {
	p := all[c.Name]
	if p == nil && c.Kind != PolicyApply {
		return fmt.Errorf("%s of policy %q, which is not stored", c.Kind, c.Name)
	}
	outcome := PolicyOutcome{c.Kind, c.Code, c.Reason, c.At, c.Queued}
	switch c.Kind {
	case PolicyApprove: // see Command.Approves
		return nil
	case Announced:
		p.Announced = c.Scheduled
		return nil
	case Refreshing, Refreshed:
		p.Refresh = c.Refresh
		return nil
	case PolicyApply:
		if p == nil {
			p = &StoredPolicy{}
			all[c.Name] = p
		}
		p.Text, p.By, p.Person, p.Applied = c.Text, who.By, who.Person, c.At
		p.Limited, p.Approver, p.Skipped = c.Limited, Actor{}, c.Scheduled
		p.Requested, p.Handled, p.Outcome = c.Due, c.At, PolicyOutcome{}
	case PolicyRun:
		p.Requested, p.Requester, p.Outcome = true, who, PolicyOutcome{}
	case PolicySuspend:
		p.Suspended, p.Outcome = c.Reason, PolicyOutcome{}
	case PolicySkip:
		if c.Due {
			p.Requested, p.Handled, p.Outcome = false, c.At, PolicyOutcome{}
		}
		p.Skipped, p.Owed, p.Retry = c.Scheduled, time.Time{}, time.Time{}
	case PolicyResume:
		if p.Suspended != "" { // times that passed meanwhile are skipped
			p.Suspended, p.Handled = "", c.At
		} else {
			p.Skipped = time.Time{}
		}
	case Surveyed:
		p.setOpen(c.Open, c.At)
	case PolicyDelete:
		delete(all, c.Name)
	case Started:
		p.Rollout, p.Requested, p.Handled, p.Outcome = rollout, false, c.At, outcome
	case Idle:
		p.Requested, p.Handled, p.Outcome = false, c.At, outcome
	case Blocked, Stuck:
		if p.Outcome.continuedBy(c) {
			outcome.At = p.Outcome.At
		}
		if p.Outcome = outcome; c.Kind == Stuck && !c.Due {
			p.Requested, p.Handled = false, c.At
		}
	default:
		return fmt.Errorf("unknown change %q of policy %q", c.Kind, c.Name)
	}
	if p.Refresh = (ListRefresh{}); c.Kind.ByScheduler() || c.Kind == PolicySuspend {
		p.Owed, p.Retry = c.Scheduled, c.Retry
	}
	if !p.Requested || c.Kind == PolicyApply {
		p.Requester = Actor{}
	}
	return nil
}
