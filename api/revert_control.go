package api

import (
	"context"
	"net/http"
	"slices"
)

// RevertChoice says what a pause or an abort does to a revert that is under way.
type RevertChoice string

// The choices. A request without one gets the server's [RevertDefault].
const (
	RevertKeep RevertChoice = "keep" // the revert continues
	RevertStop RevertChoice = "stop" // the revert is paused or called off too
)

// Valid reports whether c is RevertKeep or RevertStop.
func (c RevertChoice) Valid() bool { return c == RevertKeep || c == RevertStop }

// CanStopRevert reports whether a pause or an abort with [RevertStop] would stop a revert now.
func (r Rollout) CanStopRevert(verb RolloutVerb) bool { return slices.Contains(r.RevertActs, verb) }

// HaltRolloutRequest is the optional body of a pause or an abort.
type HaltRolloutRequest struct {
	// Reason is recorded in the audit log.
	Reason string `json:"reason,omitempty"`
	// Revert says what becomes of a revert that is under way. Without it, the server's default applies.
	Revert RevertChoice `json:"revert,omitempty"`
}

// PathRevertDefault is the path of [Client.RevertDefault] and [Client.SetRevertDefault].
const PathRevertDefault = "/v1/revert-default"

// RevertDefault is what a server's pauses and aborts do to a revert, unless the request chooses.
type RevertDefault struct {
	// Revert starts as "keep" on a server that was upgraded straight from release 0.3.0 or earlier, and as "stop" on all others.
	Revert RevertChoice `json:"revert"`
}

// SetRevertDefaultRequest changes a server's RevertDefault.
type SetRevertDefaultRequest struct {
	Revert RevertChoice `json:"revert"`
	// Reason is recorded in the audit log.
	Reason string `json:"reason,omitempty"`
}

// RevertDefault returns what a pause or an abort without a choice does to a revert.
func (c *Client) RevertDefault(ctx context.Context) (RevertDefault, error) {
	return get[RevertDefault](ctx, c, PathRevertDefault, nil)
}

// SetRevertDefault changes what later pauses and aborts without a choice do to a revert.
func (c *Client) SetRevertDefault(ctx context.Context, req SetRevertDefaultRequest) (RevertDefault, error) {
	return sendJSON[RevertDefault](ctx, c, http.MethodPut, PathRevertDefault, req)
}
