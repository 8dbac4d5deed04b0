package state

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Lease is a rollout's exclusive use of a host, from the admission to the end of the host's own soak.
type Lease struct {
	// Holder is nil if the lease is free.
	Holder *rollout.Rollout
	// Phase is Soaking, or a step of the action.
	Phase rollout.HostPhase
	// Until is the end of the soak, or the time after which the step is overdue.
	Until time.Time
}

// LeaseOf returns the lease of a host, which may be nil.
func (s *State) LeaseOf(h *Host, now time.Time) Lease {
	if h == nil || s.rollouts[h.Rollout] == nil {
		return Lease{}
	}
	r := s.rollouts[h.Rollout]
	if h.Phase.Acting() {
		t := r.Policy.Timeouts
		return Lease{r, h.Phase, h.Since.Add(t.Stuck + t.Drain + t.Boot)}
	}
	if h.Phase != rollout.Soaking || r.Phase.Ending() {
		return Lease{}
	}
	var until time.Time
	if !r.Over(h.Wave) {
		until = h.Applied.Add(r.Policy.Waves[h.Wave].Soak)
	}
	for _, c := range r.Canaries { // the canary of an update soaks whatever its wave does
		if s.hosts[c.Host] == h {
			until = Later(until, c.Until)
		}
	}
	if !now.Before(until) {
		return Lease{}
	}
	return Lease{r, rollout.Soaking, until}
}

// CutSoak returns the package rollout whose soak the host's live patch has cut short, or nil.
// The agent goes on checking that update.
func (s *State) CutSoak(h *Host) *rollout.Rollout {
	if h == nil || h.Act != nil {
		return nil
	}
	updatedBefore := len(h.Installs) > 0 && len(h.Earlier) > 0
	if !updatedBefore {
		return nil
	}
	p := h.Earlier[len(h.Earlier)-1].place()
	r := s.rollouts[p.Rollout]
	if h.InstallOf(p.Rollout) == nil || !p.Phase.Exposed() || h.Started.Sub(p.Since) >= r.UpdateSoak(p.Wave) {
		return nil
	}
	return r
}

// InterruptedSoak returns the rest of a soak that an emergency has cut short, or a free lease.
func (s *State) InterruptedSoak(h *Host, now time.Time) Lease {
	if last := s.rollouts[h.Rollout]; last == nil || last.Policy.Urgency != policy.Emergency {
		return Lease{}
	}
	for p := range h.Places() {
		r := s.rollouts[p.Rollout]
		leftWhileSoaking := !p.Leased && p.Phase == rollout.Soaking
		if !leftWhileSoaking || !waveGoesOn(r, p.Wave) {
			continue
		}
		if until := p.Since.Add(r.Policy.Waves[p.Wave].Soak); now.Before(until) {
			return Lease{r, rollout.Soaking, until}
		}
	}
	return Lease{}
}

// waveGoesOn reports whether a wave still waits for its hosts' soaks. r may be nil.
func waveGoesOn(r *rollout.Rollout, wave int) bool {
	return r != nil && !r.Phase.Ending() && !r.Over(wave)
}

// WentBack reports whether the host's last order was reverted, or failed in a rollout that has ended.
func (s *State) WentBack(h *Host) bool {
	by := s.rollouts[h.Rollout]
	if by == nil {
		return false
	}
	givenUp := h.Phase == rollout.Failed && by.Phase.Over()
	return givenUp || h.Phase == rollout.Reverted
}

// Reclaim gives a host's lease back to a rollout that has to revert its change there.
type Reclaim struct {
	Host    fleet.HostID `json:"host"`
	Rollout string       `json:"rollout"`
	// Act is the order that the host had carried out.
	Act Act `json:"act"`
}

func (s *State) applyReclaim(c Reclaim, rec Record) error {
	return s.with(c.Rollout, func(r *rollout.Rollout) error {
		h := s.host(c.Host)
		i := h.earlier(r.ID)
		if x := h.InstallOf(r.ID); i < 0 && x != nil { // an earlier release has dropped the admission
			i, h.Earlier = 0, slices.Insert(slices.Clone(h.Earlier), 0, Admission{Rollout: r.ID, At: r.Started, Left: rollout.Soaking, Wave: x.Wave})
		}
		if i < 0 || h.Rollout == r.ID {
			return fmt.Errorf("reclaim host %s for rollout %s: %w", c.Host, r.ID, rollout.ErrIllegal)
		}
		s.carry(h, r)
		was := h.Earlier[i].place()
		h.Earlier = append(slices.Delete(slices.Clone(h.Earlier), i, i+1), h.left())
		c.Act.CalledOff = true
		before := h.Prev
		h.Generation, h.Act, h.Prev = h.Generation+1, &c.Act, h.Live
		h.keepFallback(before, h.Live)
		h.Rollout, h.Phase, h.Wave, h.Reason, h.Started, h.Applied = r.ID, was.Phase, was.Wave, was.Reason, was.Started, was.Started
		if rec.Version >= partsVersion {
			h.Since, h.Applied = was.Since, was.Since
		}
		return nil
	})
}
