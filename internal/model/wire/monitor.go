package wire

import (
	"crypto/ed25519"
	"fmt"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// ContextMonitor is the signing context of a Monitor.
const ContextMonitor = "afloat-monitor/1"

// Monitor asks a host to run its health checks between changes too: a member of a stored quorum, or a control for hosts that fail after an update.
type Monitor struct {
	Host fleet.HostID `json:"host"`
	// Checks are those of the policies that have the quorum or the update. The host adds its own.
	Checks HealthChecks `json:"checks,omitempty"`
}

// OpenMonitor verifies and decodes a Monitor addressed to host.
func OpenMonitor(key ed25519.PublicKey, s Signed, host fleet.HostID) (Monitor, error) {
	var m Monitor
	if err := open(key, ContextMonitor, s, &m); err != nil {
		return Monitor{}, fmt.Errorf("verify quorum checks: %w", err)
	}
	if m.Host != host {
		return Monitor{}, fmt.Errorf("verify quorum checks: addressed to host %.40q, but this is host %s", m.Host, host)
	}
	if err := m.Checks.Validate(); err != nil {
		return Monitor{}, fmt.Errorf("verify quorum checks: %w", err)
	}
	return m, nil
}

// Health is the result of a Monitor. It is "" if the agent is too old, or may not run checks.
type Health string

// The values of Health.
const (
	HealthUnchecked Health = "unchecked" // the agent has no Monitor, or no result yet
	HealthPassing   Health = "passing"
	HealthFailing   Health = "failing"
)
