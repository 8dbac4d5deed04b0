package api

import "time"

// Signal is one thing that works or fails, such as a site, a login or a job.
type Signal struct {
	// Kind is "answer", "way-in" or "workloads" for a check, and "requests", "logins" or "jobs" for a hint.
	Kind string `json:"kind"`
	// Unit is the service that it belongs to, if any.
	Unit string `json:"unit,omitempty"`
	// Name is text that tells it from the others of its kind and unit.
	Name string `json:"name"`
}

// HostSeen is what the built-in checks have shown of a host's last package update. Each list has at most 32 entries.
type HostSeen struct {
	// Nonce identifies the order.
	Nonce string `json:"nonce,omitempty"`
	// Working is what worked before the update and after it.
	Working []Signal `json:"working,omitempty"`
	// More is the number of those that Working has no room for.
	More int `json:"more,omitempty"`
	// Unchecked are the restarted services that no built-in check covers.
	Unchecked []string `json:"unchecked,omitempty"`
	// Untested are the restarted services whose configuration test gave no result.
	Untested  []string         `json:"untested,omitempty"`
	Workloads RevivedWorkloads `json:"workloads,omitzero"`
	// PolicyChecks is set if the update has passed the checks of its policy too.
	PolicyChecks bool `json:"policy_checks,omitempty"`
}

// RevivedWorkloads is what has become of the containers and guests that an update has stopped.
type RevivedWorkloads struct {
	// Started are those that the agent has started again.
	Started []string `json:"started,omitempty"`
	// Ended are those that it has left down, such as one-offs.
	Ended []string `json:"ended,omitempty"`
}

// HostHint says that other people's requests, logins or jobs worked before an update of a host, and now only fail.
type HostHint struct {
	Signal
	// Nonce identifies the order that it has followed.
	Nonce string `json:"nonce,omitempty"`
	// Detail is text that gives the evidence.
	Detail string `json:"detail,omitempty"`
	// Errors has new kinds of error lines of the service.
	Errors string `json:"errors,omitempty"`
	// Suspects are the packages that may be the cause, the likeliest first.
	Suspects []PackageVersion `json:"suspects,omitempty"`
}

// RolloutSeen counts the hosts of a package rollout by what was seen to work after their update.
type RolloutSeen struct {
	// Working is what the built-in checks have seen to work.
	Working []SignalHosts `json:"working,omitempty"`
	// PolicyChecks is the number of hosts that have passed the policy's checks.
	PolicyChecks int `json:"policy_checks,omitempty"`
	// Unchecked are the restarted services that no built-in check covers, on hosts that ran no check of the policy.
	Unchecked []UnitHosts `json:"unchecked,omitempty"`
	// Unknown is the number of hosts whose agent is too old to report this.
	Unknown int `json:"unknown,omitempty"`
	// Truncated is set if a list has reached its limit of 400 entries.
	Truncated bool `json:"truncated,omitempty"`
}

// SignalHosts is something that works, with a number of hosts.
type SignalHosts struct {
	// Kind is that of a Signal.
	Kind string `json:"kind"`
	// Name is the unit. If there is none, it is the name of the signal, such as "sudo".
	Name string `json:"name"`
	// Hosts is the number of hosts.
	Hosts int `json:"hosts"`
}

// RolloutHint is a hint that has followed the updates of a rollout. It undoes nothing, and blocks nothing.
type RolloutHint struct {
	Signal
	// Since is when the first host reported it.
	Since time.Time `json:"since"`
	// Hosts are the names of the first hosts that reported it. Limit: 8.
	Hosts []string `json:"hosts"`
	// Detail is text that gives the first host's evidence.
	Detail string `json:"detail,omitempty"`
	// Errors has new kinds of error lines of the service on that host.
	Errors string `json:"errors,omitempty"`
	// Suspects are the updates that may be the cause, as SOURCE=VERSION, the likeliest first.
	Suspects []string `json:"suspects"`
	// Shared is set if a host with none of those suspects has reported it too. It then holds nothing.
	Shared bool `json:"shared,omitempty"`
	// Held are the updates that it holds, or has held.
	Held []string `json:"held,omitempty"`
	// HeldUntil is when that hold ends at the latest. It is absent once the hold has ended.
	HeldUntil time.Time `json:"held_until,omitzero"`
	// Undo is the command that takes the likeliest suspect back.
	Undo string `json:"undo"`
}
