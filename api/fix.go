package api

import (
	"context"
	"regexp"
	"time"
)

// The routes that fix one CVE, advisory or package.
const (
	PathFix     = "/v1/fix"
	PathFixPlan = "/v1/fix/plan"
)

// FixRequest asks for one fix on all hosts that lack it.
type FixRequest struct {
	// Subject is a CVE, an advisory, a source or binary package, or the subject of any other need.
	// "security" stands for all security updates, and "all" for all updates.
	Subject string `json:"subject"`
	// Select is a host selector. The default is all hosts of the caller.
	Select string `json:"select,omitempty"`
	// State keeps new rollouts to the hosts on which the fix is in this state.
	State NeedState `json:"state,omitempty"`
	// Overdue keeps them to the hosts on which it is past its deadline.
	Overdue bool `json:"overdue,omitempty"`
	// Started are rollouts of this fix. Their hosts stay in the plan, although starting has changed their State.
	Started []string `json:"started,omitempty"`
	// Boot makes the subject "reboot" apply to the host whose report has this boot ID, whether or not it needs a reboot.
	Boot string `json:"boot,omitempty"`
	// Within is the time in which the hosts should have the fix, such as "30m". It sets the waves and soaks.
	Within string `json:"within,omitempty"`
	// Emergency passes freezes and the soaks of other rollouts. It needs a Reason.
	Emergency bool `json:"emergency,omitempty"`
	// Reason is recorded in the audit log.
	Reason string `json:"reason,omitempty"`
	// LiveOnly leaves out the remedies that restart or reboot. Their hosts are listed as left.
	LiveOnly bool `json:"live_only,omitempty"`
	// Remedies are those of the plan that the operator has confirmed. If there are any, the start is
	// refused when the plan has another one by now.
	Remedies []FixRemedy `json:"remedies,omitempty"`
}

// UpdateRequest returns the fix that installs the host's security updates, or all its updates.
func (h Host) UpdateRequest(all bool) FixRequest {
	if all {
		return FixRequest{Subject: "all", Select: h.selector()}
	}
	return FixRequest{Subject: "security", Select: h.selector()}
}

// RebootRequest returns the fix that reboots the host once, however often it is sent.
func (h Host) RebootRequest() FixRequest {
	req := FixRequest{Subject: string(NeedReboot), Select: h.selector()}
	if h.Report != nil {
		req.Boot = h.Report.Boot
	}
	return req
}

var plainName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$`)

// selector matches only this host. Names are not unique, so the name is there only for readers.
func (h Host) selector() string {
	if name := h.Labels["name"]; plainName.MatchString(name) {
		return "name=" + name + ",host=" + h.ID
	}
	return "host=" + h.ID
}

// FixRemedy is how a host gets a fix.
type FixRemedy string

// The remedies, from the least to the most disruptive.
const (
	RemedyLivePatch    FixRemedy = "live-patch"
	RemedyShield       FixRemedy = "shield"
	RemedyRestart      FixRemedy = "restart"
	RemedyUpdate       FixRemedy = "update"
	RemedyReboot       FixRemedy = "reboot"
	RemedyUpdateReboot FixRemedy = "update-and-reboot"
)

// FixPlan says how each host gets a fix. All hosts have it if there are no Steps and nothing is Left.
type FixPlan struct {
	// Subject is that of the request, in its usual spelling.
	Subject string `json:"subject"`
	// Setbacks say where a version that the new steps install has failed or was undone.
	Setbacks []FixSetback `json:"setbacks,omitempty"`
	// Packages lists the source packages that are known to have the fix.
	Packages []string `json:"packages,omitempty"`
	// CVEs lists those that a kernel advisory names.
	CVEs []string `json:"cves,omitempty"`
	// InKernel is set if the fix is one of the kernel.
	InKernel bool `json:"in_kernel,omitempty"`
	// Fine is the number of selected hosts that have the fix, or do not need it.
	Fine int `json:"fine"`
	// Others is the number of selected hosts that may lack the fix, and that State or Overdue leave out.
	Others int `json:"others,omitempty"`
	// Steps has one entry for each rollout. They run side by side.
	Steps []FixStep `json:"steps"`
	// Left groups the hosts that have no remedy now.
	Left []LeftHosts `json:"left"`
	// Unknown is the number of those that are not known to lack the fix, because their updates are unknown.
	Unknown int `json:"unknown,omitempty"`
	// TakesS is the expected time until the new steps have changed their last host, in seconds.
	TakesS float64 `json:"takes_s,omitempty"`
	// Late says why the requested time cannot be met.
	Late string `json:"late,omitempty"`
	// Costs say what a bad patch would cost in the new steps.
	Costs []FixCost `json:"costs,omitempty"`
	// Warnings are the consequences that an operator may not expect, as text.
	Warnings []string `json:"warnings,omitempty"`
}

// FixSetback is an earlier failure or undo of a version. It does not keep a fix from other hosts.
type FixSetback struct {
	// Version is the update, as SOURCE=VERSION.
	Version string `json:"version"`
	// Hosts is the host or the selector that it is blocked for, if that is not the whole fleet.
	Hosts string `json:"hosts,omitempty"`
	// Rollout is the one in which it happened, if that is known.
	Rollout string `json:"rollout,omitempty"`
	// Reason is text: the symptom, or the operator's reason.
	Reason string `json:"reason"`
}

// String describes the setback for people.
func (s FixSetback) String() string {
	text := s.Version + " has failed or was undone"
	if s.Hosts != "" {
		text += " on " + s.Hosts
	}
	if s.Rollout != "" {
		text += " in rollout " + s.Rollout
	}
	return text + ": " + s.Reason
}

// FixStep is one rollout of a fix.
type FixStep struct {
	// Remedies counts the hosts by what they get.
	Remedies map[FixRemedy]int `json:"remedies"`
	// Change describes that, such as "update openssl".
	Change string `json:"change"`
	// Hosts is the hosts that the step has yet to fix.
	Hosts HostSample `json:"hosts"`
	// Waiting is the number of those that a stored limit keeps from starting as things are. It is absent if the step was running already.
	Waiting int `json:"waiting,omitempty"`
	// Restarts lists the units that will restart.
	Restarts []string `json:"restarts,omitempty"`
	// Follows lists the stored policies whose safeguards the step takes over.
	Follows []string `json:"follows,omitempty"`
	// Pace describes the waves and soaks.
	Pace string `json:"pace,omitempty"`
	// Policy is the text of the rollout's policy. It is absent if the step was running already.
	Policy string `json:"policy,omitempty"`
	// Supersedes lists the earlier rollouts of this fix that the step continues.
	Supersedes []string `json:"supersedes,omitempty"`
	// Rollout is the rollout's ID, once it has started.
	Rollout string `json:"rollout,omitempty"`
	// Blocked is why the step can change no host now. Such a step is not started.
	Blocked *ErrorResponse `json:"blocked,omitempty"`
}

// Startable reports whether StartFix would start the step.
func (s FixStep) Startable() bool { return s.Rollout == "" && s.Blocked == nil }

// LeftHosts is a group of hosts that a fix or an undo leaves unchanged for one reason.
type LeftHosts struct {
	// Code is the stable identifier of Why.
	Code string `json:"code"`
	// Why is the reason, as text.
	Why string `json:"why"`
	// Hosts is the hosts of the group.
	Hosts HostSample `json:"hosts"`
	// Next lists the ways to a remedy as text, the best one first.
	Next []string `json:"next,omitempty"`
}

// FixCost is how many hosts a patch reaches before the gate stops it, if it crashes each of them.
type FixCost struct {
	// AfterS is the time from a host's change to its crash, in seconds.
	AfterS float64 `json:"after_s"`
	// Hosts is the most hosts that get the patch at the planned speed.
	Hosts int `json:"hosts"`
	// AtDefault is the same without a requested time.
	AtDefault int `json:"at_default"`
}

// PlanFix returns what StartFix would do, or how far it has got. It changes nothing.
func (c *Client) PlanFix(ctx context.Context, req FixRequest) (FixPlan, error) {
	return post[FixPlan](ctx, c, PathFixPlan, req)
}

// StartFix starts the steps that are neither running nor blocked, and returns the plan with their rollouts.
func (c *Client) StartFix(ctx context.Context, req FixRequest) (FixPlan, error) {
	return post[FixPlan](ctx, c, PathFix, req)
}

// Takes returns TakesS as a duration.
func (p FixPlan) Takes() time.Duration { return time.Duration(p.TakesS * float64(time.Second)) }

// Fixable reports whether it is worth planning a fix for the need: nothing blocks it, and no rollout is taking it.
func (n Need) Fixable() bool { return n.State == NeedUncovered || n.State == NeedScheduled }

// Unblockable reports whether the need is open because its version is blocked.
func (n Need) Unblockable() bool { return n.Code == "package-blocked" || n.Code == "target-blocked" }
