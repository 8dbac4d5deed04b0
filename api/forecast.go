package api

import (
	"context"
	"time"
)

// PlannedRun is the next run of a stored policy.
type PlannedRun struct {
	// At is when it starts. Windows and limits may keep its hosts waiting beyond that.
	At time.Time `json:"at"`
	// Notes say what the forecast assumes, as text.
	Notes []string `json:"notes,omitempty"`
}

// ForecastInput is what a forecast needs to know besides the policy and the hosts.
type ForecastInput struct {
	// Rollout is the ID that the next rollout gets. It determines the order of the hosts.
	Rollout string `json:"rollout"`
	// Updates groups the online hosts by the package updates that they would get, and the canaries that they need.
	Updates []PlannedUpdates `json:"updates,omitempty"`
	// CanaryGroups is the number of peer groups for whose canaries the default waves make room.
	CanaryGroups int `json:"canary_groups,omitempty"`
	// Busy has the hosts that other rollouts are using or have disrupted, by ID.
	Busy map[string]BusyHost `json:"busy,omitempty"`
	// Peers has the IDs of the selected hosts that run network services, by the names of those services.
	Peers map[string][]string `json:"peers,omitempty"`
	// NoQuorum has the IDs of the selected hosts whose services all work without a majority.
	NoQuorum []string `json:"no_quorum,omitempty"`
	// MayBeQuorum has the IDs of the others, by what may be a quorum on them, such as "etcd". A host whose agent does not report that is in neither.
	MayBeQuorum map[string][]string `json:"may_be_quorum,omitempty"`
}

// PlannedUpdates is a group of hosts that would get the same package updates.
type PlannedUpdates struct {
	Platform Platform `json:"platform"`
	// Updates have the form SOURCE=VERSION.
	Updates []string `json:"updates"`
	// Untested are those that one host of the platform has to run first, as their canary.
	Untested []string `json:"untested,omitempty"`
	// UntestedInGroup are those that restart a service on the hosts, so that one host of their peer group has to run them first.
	UntestedInGroup []string `json:"untested_in_group,omitempty"`
	// Peers names that group by its services.
	Peers string `json:"peers,omitempty"`
	// Hosts are the IDs of the hosts.
	Hosts []string `json:"hosts"`
}

// BusyHost is how other rollouts delay a host, or use up its budgets.
type BusyHost struct {
	// Back is when the host is expected to finish its current action, or since when it warms up.
	Back time.Time `json:"back,omitzero"`
	// Free is the earliest time at which it can start.
	Free time.Time `json:"free,omitzero"`
	// Disrupted are its earlier starts that a limit over time still counts.
	Disrupted []time.Time `json:"disrupted,omitempty"`
}

// CheckNextRun is CheckPolicy for the next run of a stored policy.
func (c *Client) CheckNextRun(ctx context.Context, name string) (PolicyCheck, error) {
	return get[PolicyCheck](ctx, c, resourcePath(PathPolicies, name)+"/next-run", nil)
}
