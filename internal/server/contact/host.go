package contact

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// Host is what the server knows about one host. It is valid only in the event loop.
type Host struct {
	reg enrol.Registration
	// status is the inventory's entry, with the last report and the labels for selectors. Only the inventory
	// changes it. A revoked host keeps its last one. enrol sets it.
	status *inventory.HostStatus
	told   time.Time // when the report came, zero for never
	seen   time.Time // last sign of life
	loaded time.Time // when this server read the report from the store, zero if it did not
	late   *late     // see rewound
	check  uint64    // the Seq of the self-check that it has yet to report, 0 for none
	// offlineSince is that of the stored report: see Roster.NoteOffline.
	offlineSince time.Time
	// session is the one whose reports count, zero before the first.
	session      inventory.Session
	falseCrashes []string // see inventory.Machines.FalseCrashes
	// copies are the boots of other machines that have used its identity.
	copies []string
	// reserved: it gets leave to reboot, which may not be in the store yet.
	reserved bool
}

// ID returns the host's ID.
func (h *Host) ID() fleet.HostID { return h.reg.Host }

// Name returns the name with which the host has joined.
func (h *Host) Name() string { return h.reg.Name }

// Registration returns what the store has of the host. The caller must not change its labels.
func (h *Host) Registration() enrol.Registration { return h.reg }

// Enrolled reports whether the host has not been revoked.
func (h *Host) Enrolled() bool { return h.reg.Revoked.IsZero() }

// Agentless reports whether the host only asks for reboots, through FleetLock.
func (h *Host) Agentless() bool { return h.reg.Agentless() }

// Status returns the host's labels and last report. The caller must not change them.
func (h *Host) Status() *inventory.HostStatus { return h.status }

// Seen returns the time of the last sign of life.
func (h *Host) Seen() time.Time { return h.seen }

// HasReported reports whether the server has a report of the host.
func (h *Host) HasReported() bool { return !h.told.IsZero() }

// SeenSinceLoad reports whether this server has heard from the host, as opposed to an earlier one.
func (h *Host) SeenSinceLoad() bool { return h.seen.After(h.loaded) }

// PendingCheck returns the number of the self-check that the host has yet to report, or 0.
func (h *Host) PendingCheck() uint64 { return h.check }

// Offline is the engine's definition for an enrolled host. A revoked one is no longer in the inventory.
func (h *Host) Offline(now time.Time) bool {
	if h.Enrolled() {
		return h.status.Offline(now)
	}
	return h.QuietFor(inventory.OfflineAfter, now)
}

// QuietFor reports whether the server has heard nothing from the host for longer than limit.
// Heartbeats are not stored, so the time before a restart or failover does not count.
func (h *Host) QuietFor(limit time.Duration, now time.Time) bool {
	return now.Sub(h.seen) > limit && now.Sub(h.loaded) > limit
}

// Observing reports whether the server or the host itself keeps the agent in observe mode.
func (h *Host) Observing() bool {
	// A host with a shared identity is told to observe, and no change of its mode would help.
	byItself := !h.told.IsZero() && h.status.Report.Mode != fleet.ModeAct && !h.status.Shared
	return !h.reg.Agentless() && (h.reg.Mode != fleet.ModeAct || byItself)
}

// In reports whether a host, which may be nil or revoked, is in a scope.
func (h *Host) In(sc scope.Scope) bool {
	if h == nil {
		return false
	}
	return !sc.Limited() || h.status != nil && sc.Has(h.status.Labels)
}

// noteCheck ends the request for a self-check once the host's report answers it.
func (h *Host) noteCheck() {
	if c := h.status.Report.SelfCheck; c != nil && c.Seq >= h.check {
		h.check = 0
	}
}
