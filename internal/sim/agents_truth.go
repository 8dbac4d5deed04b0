package sim

import (
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// HostState is what a simulated host runs, whatever it has reported.
type HostState struct {
	Boots int
	// Live is the live patch in effect, or "".
	Live bundle.Digest
	// Transition is set while the kernel switches to or from a live patch.
	Transition bool
	// NeedsReboot and NeedsRestart are set while the host or its services run replaced code.
	NeedsReboot, NeedsRestart bool
	// Disrupted is set while the host is out of service because of an order.
	Disrupted bool

	// The remaining fields need ModelParts.

	// PendingKernel is an installed kernel that is newer than the running one, or "".
	PendingKernel string
	// Restarts counts the orders to restart services, and Drains how often the host left rotation.
	Restarts, Drains int
	// Panics counts the crashes that a Panic has caused.
	Panics    int
	LastPanic Panic
	// OfferedLevel is the newest level of the host's vendor, or "".
	OfferedLevel string
}

// State returns the true state of a host.
func (a *Agents) State(i int) HostState {
	h, released := &a.w.hosts[i], a.w.archive.published()
	s := HostState{Boots: h.boots, NeedsReboot: h.rebootedFor <= released, NeedsRestart: h.restartedFor <= released, Disrupted: h.outByOrder()}
	if h.parts != nil {
		s.PendingKernel, s.Restarts, s.Drains = h.parts.pendingKernel, h.parts.restarts, h.parts.drains
		s.Panics, s.LastPanic, s.OfferedLevel = h.parts.panics, h.parts.lastPanic, a.w.parts.offeredLevel(h).Value().Latest
	}
	for _, p := range h.patches {
		if s.Transition = s.Transition || p.Transition; p.Enabled && !p.Transition {
			s.Live = p.digest
		}
	}
	return s
}

// Kernel returns the kernel with which Add boots a host.
func (a *Agents) Kernel() kernel.ID { return *a.w.o.Fleet.Groups[0].id }

// RequireReboot makes a host run replaced code until it boots.
func (a *Agents) RequireReboot(i int) {
	a.w.hosts[i].rebootedFor = 0
	a.Resend(i)
}
