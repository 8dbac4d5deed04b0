package api

import (
	"context"
	"net/url"
	"time"
)

// PathNeeds lists the fixes that hosts lack.
const PathNeeds = "/v1/needs"

// Condition says whether a host is patched.
type Condition string

// The conditions. Each host has exactly one.
const (
	// ConditionUpToDate means that the host has no need.
	ConditionUpToDate Condition = "up-to-date"
	// ConditionInNeed means that the host has a need, which may be an accepted one.
	ConditionInNeed Condition = "in-need"
	// ConditionUnknown means that the host is offline, that its package lists are missing, empty or stale,
	// or that it has no source of security updates.
	ConditionUnknown Condition = "unknown"
)

// NeedKind is the kind of fix that a host lacks.
type NeedKind string

// The kinds of need.
const (
	// NeedUpdate is a security update, or another update that a scheduled policy installs.
	NeedUpdate NeedKind = "update"
	// NeedLivePatch is a live patch, or the fix of a kernel CVE that is known to be exploited.
	NeedLivePatch NeedKind = "live-patch"
	// NeedReboot is a reboot that installed updates wait for.
	NeedReboot NeedKind = "reboot"
	// NeedRestart is a restart of services that installed updates wait for.
	NeedRestart NeedKind = "restart"
)

// NeedKinds returns all kinds.
func NeedKinds() []NeedKind { return []NeedKind{NeedUpdate, NeedLivePatch, NeedReboot, NeedRestart} }

// NeedState says what becomes of a need if nobody acts.
type NeedState string

// The states. Each need has exactly one.
const (
	// NeedScheduled means that a stored policy will take it.
	NeedScheduled NeedState = "scheduled"
	// NeedInProgress means that a rollout is taking it.
	NeedInProgress NeedState = "in-progress"
	// NeedBlocked means that something has to be repaired or decided first.
	NeedBlocked NeedState = "blocked"
	// NeedUncovered means that no policy takes it.
	NeedUncovered NeedState = "uncovered"
	// NeedAccepted means that an operator has accepted it, a policy excludes it, or the host's administrator holds it.
	NeedAccepted NeedState = "accepted"
)

// NeedStates returns all states.
func NeedStates() []NeedState {
	return []NeedState{NeedScheduled, NeedInProgress, NeedBlocked, NeedUncovered, NeedAccepted}
}

// Need is a fix that hosts lack, in one state and for one reason.
type Need struct {
	Kind NeedKind `json:"kind"`
	// Subject is a source package, a CVE, the name of a live patch, "reboot", "restart", or a unit that is exempt from restarts.
	Subject string `json:"subject"`
	// Version is the version of an update.
	Version string `json:"version,omitempty"`
	// Severity is critical, high, medium, low or unrated. It is absent for an update of the distribution that fixes no vulnerability.
	Severity string `json:"severity,omitempty"`
	// Exploited is set for a CVE that is known to be exploited.
	Exploited bool `json:"exploited,omitempty"`
	// ExploitedCVEs are the known-exploited ones that an update fixes.
	ExploitedCVEs []string `json:"exploited_cves,omitempty"`
	// UnofferedCVEs are those of a fix that no source of the hosts offers.
	UnofferedCVEs []string `json:"unoffered_cves,omitempty"`
	// Origin is the third party that offers an update.
	Origin string `json:"origin,omitempty"`
	// Listener is a service that listens on the network, and has loaded the package on one of the hosts.
	Listener string    `json:"listener,omitempty"`
	State    NeedState `json:"state"`
	// Code is the stable identifier of the reason. It is absent if the need is scheduled or in progress.
	Code string `json:"code,omitempty"`
	// Detail is text that says why the need is open, and what happens next.
	Detail string `json:"detail"`
	// Do is a command that shows details or resolves the need.
	Do string `json:"do"`
	// Rollout is the ID of the rollout that is taking the need, or in which it failed.
	Rollout string `json:"rollout,omitempty"`
	// Policy is the name of the stored policy that will take it, or that is in the way.
	Policy string `json:"policy,omitempty"`
	// Next is when a scheduled need is taken, or when an acceptance ends. It is absent for a continuous policy.
	Next time.Time `json:"next,omitzero"`
	// Since is when the first of the hosts began to need it. Neither a newer version nor a revert resets it.
	Since time.Time `json:"since,omitzero"`
	// Due is the earliest deadline among the hosts.
	Due time.Time `json:"due,omitzero"`
	// Overdue is set if the hosts are past the deadline. An accepted need is never overdue.
	Overdue bool `json:"overdue,omitempty"`
	// Hosts is the hosts that have the need.
	Hosts HostSample `json:"hosts"`
}

// Label returns the state as people see it.
func (s NeedState) Label() string {
	switch s {
	case NeedInProgress:
		return "in progress"
	case NeedBlocked:
		return "stuck"
	case NeedUncovered:
		return "not covered"
	}
	return string(s)
}

// Label returns the state as people see it: an accepted need is "excluded" unless an operator has accepted it.
func (n Need) Label() string {
	switch {
	case n.State == NeedAccepted && n.Code == "package-excluded":
		return "excluded"
	case n.State == NeedAccepted && n.Code == "package-held":
		return "excluded by the host"
	}
	return n.State.Label()
}

// NeedSummary counts hosts by condition, and needs by state. A need is one fix on one host.
type NeedSummary struct {
	// UpToDate is the number of hosts that have no need.
	UpToDate int `json:"up_to_date"`
	// InNeed is the number of hosts that have one.
	InNeed int `json:"in_need"`
	// Unknown is the number of the other hosts, which afloat cannot see into.
	Unknown int `json:"unknown"`
	// Fine is the number of hosts with the standing "fine". The four standings add up to all hosts.
	Fine int `json:"fine"`
	// Scheduled is the number of hosts with the standing "scheduled".
	Scheduled int `json:"scheduled"`
	// NeedsYou is the number of hosts with the standing "needs-you".
	NeedsYou int `json:"needs_you"`
	// BlockedFixes is the number of distinct fixes that are blocked on at least one host, for any reason.
	BlockedFixes int `json:"blocked_fixes,omitempty"`
	// Overdue is the hosts that have an overdue need.
	Overdue HostSample `json:"overdue"`
	// States has the number of needs in each state, those last known of unknown hosts included.
	States map[NeedState]int `json:"states"`
	// Excluded is the number of accepted needs that a policy excludes.
	Excluded int `json:"excluded,omitempty"`
	// Held is the number of accepted needs that the hosts' administrators hold.
	Held int `json:"held,omitempty"`
}

// NeedReport is the answer to a [NeedQuery].
type NeedReport struct {
	// Summary covers all needs of the selected hosts.
	Summary NeedSummary `json:"summary"`
	// Needs has the greatest risk first.
	Needs []Need `json:"needs"`
	// Omitted is the number of entries beyond the limit of 10,000.
	Omitted int `json:"omitted,omitempty"`
}

// NeedQuery chooses needs. The zero value chooses all.
type NeedQuery struct {
	// Select is a host selector.
	Select string
	// Subject keeps the needs of one package, CVE or live patch. Its case is ignored.
	Subject string
	State   NeedState
	Kind    NeedKind
	// Overdue keeps the needs that are past their deadline.
	Overdue bool
}

// Values returns the query's parameters.
func (q NeedQuery) Values() url.Values {
	v := url.Values{"select": {q.Select}, "subject": {q.Subject}, "state": {string(q.State)}, "kind": {string(q.Kind)}}
	if q.Overdue {
		v.Set("overdue", "true")
	}
	return v
}

// Needs lists the fixes that hosts lack.
func (c *Client) Needs(ctx context.Context, q NeedQuery) (NeedReport, error) {
	return get[NeedReport](ctx, c, PathNeeds, q.Values())
}
