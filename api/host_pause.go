package api

import (
	"context"
	"time"
)

// HostPause says that no rollout starts a change on a host. Reverts still reach it.
type HostPause struct {
	// Until is when the pause ends by itself.
	Until time.Time `json:"until"`
	// By is the operator who has paused the host.
	By string `json:"by"`
	// Reason is the operator's reason.
	Reason string `json:"reason"`
}

// PauseHostRequest pauses a host, or replaces its pause.
type PauseHostRequest struct {
	// Until is when the pause ends. It must be within a year.
	Until time.Time `json:"until"`
	// Reason is shown with the host, and recorded in the audit log.
	Reason string `json:"reason"`
}

// PauseHost pauses a host, given by ID or name, and returns it.
func (c *Client) PauseHost(ctx context.Context, host string, req PauseHostRequest) (Host, error) {
	return post[Host](ctx, c, resourcePath(PathHosts, host)+"/pause", req)
}

// ResumeHost ends the pause of a host early, and returns the host.
func (c *Client) ResumeHost(ctx context.Context, host, reason string) (Host, error) {
	return post[Host](ctx, c, resourcePath(PathHosts, host)+"/resume", ActionRequest{Reason: reason})
}
