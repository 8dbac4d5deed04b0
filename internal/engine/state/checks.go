package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// FailedChecks says that a host failed the checks of one policy before a change. Only that policy goes on
// without the host, so that a mistake in its checks stops no other.
type FailedChecks struct {
	// Key is the policy's ChecksKey.
	Key     string `json:"key"`
	Rollout string `json:"rollout"`
	Reason  string `json:"reason,omitempty"`
	// At is the last of Tries failures in a row. Retry is zero once it has passed.
	At    time.Time `json:"at"`
	Tries int       `json:"tries,omitempty"`
	Retry time.Time `json:"retry,omitzero"`
	// Refused is set if the host has refused an order that was to repair it, as an agent up to 0.3.0 does.
	Refused bool `json:"refused,omitempty"`
}

// Repairable reports whether a rollout may try at once to repair the host with these checks. f may be nil.
func (f *FailedChecks) Repairable(r *rollout.Rollout, id fleet.HostID) bool {
	failedInRollout := f != nil && f.Rollout == r.ID
	return failedInRollout && !f.Refused && r.Repair.Allows(id)
}

// CheckFailures has an entry for each policy that has set a host aside. It is replaced, never changed.
type CheckFailures []FailedChecks

// Of returns the entry of a policy, or nil.
func (all CheckFailures) Of(p *policy.Policy) *FailedChecks {
	if len(all) == 0 {
		return nil
	}
	key := p.ChecksKey()
	if i := slices.IndexFunc(all, func(f FailedChecks) bool { return f.Key == key }); i >= 0 {
		return &all[i]
	}
	return nil
}

// addChecks gives an order the checks of its rollout, unless it is called off or unloads a live patch. r may be nil.
func (h *Host) addChecks(d *wire.Desired, r *rollout.Rollout) {
	switch {
	case r == nil || len(r.Policy.Checks) == 0:
	case d.Action != wire.ActionLive:
		d.Checks, d.Reverting = r.Policy.Checks, h.Act.WayBack
		d.Repairs = !d.Reverting && h.FailedChecks.Of(r.Policy).Repairable(r, d.Host)
	case h.Act == nil && hasOrGetsPatch(h.Phase):
		d.Checks = r.Policy.Checks
	}
}

func hasOrGetsPatch(phase rollout.HostPhase) bool {
	return phase == rollout.Admitted || phase == rollout.Applying || phase.Exposed()
}

// addWatchedChecks gives the undo that tests a failing check the checks of all rollouts that the host was watched for.
// The check may be that of another policy, and an undo that does not run it would seem to have ended the symptom.
func (s *State) addWatchedChecks(d *wire.Desired, h *Host) {
	undoesAsTest := h.Phase == rollout.Reverting && h.Trouble.TestedIn(h.Rollout)
	if !undoesAsTest {
		return
	}
	reportsFailingCheck := h.Trouble.Symptom.Code == verdict.PolicyCheck && !h.Trouble.Test.ForOthers && !h.Trouble.Final
	if !reportsFailingCheck {
		return
	}
	for _, x := range slices.Backward(h.Installs) {
		if r := s.rollouts[x.Rollout]; r != nil && h.Trouble.Since.Before(h.In(r.ID).Since.Add(r.Watch())) {
			d.Checks = d.Checks.With(r.Policy.Checks)
		}
	}
	d.Reverting = len(d.Checks) > 0
}

// noteChecks records that a host has failed a policy's checks before the change, or has got past them.
func (m *updateMove) noteChecks(id fleet.HostID, h *Host) {
	failed, last := m.Outcome != nil && m.Outcome.ChecksFailed, h.FailedChecks.Of(m.r.Policy)
	if !failed && (last == nil || m.To.Acting()) {
		return
	}
	f := FailedChecks{Key: m.r.Policy.ChecksKey(), Rollout: m.r.ID, Reason: m.Reason, At: m.at, Tries: 1}
	m.noteRepair(id, last, &f)
	h.FailedChecks = without(h.FailedChecks, func(old FailedChecks) bool {
		expired := old.Retry.IsZero() && m.s.rollouts[old.Rollout] == nil
		return old.Key == f.Key || expired
	})
	if failed {
		if last != nil {
			f.Tries += last.Tries
		}
		f.Retry = m.at.Add(rollout.RetryAfter(f.Tries))
		h.FailedChecks = append(h.FailedChecks, f)
	}
	m.s.scheduleRetry(id, h)
}

// noteRepair follows a fix's attempt to repair hosts. last is the host's entry so far, and next is kept if it has failed again.
func (m *updateMove) noteRepair(id fleet.HostID, last, next *FailedChecks) {
	o := cmp.Or(m.Outcome, &Outcome{})
	switch r := m.r; {
	case r.Policy.Fix == nil || len(r.Sets) == 0:
	case o.ChecksFailed:
		next.Refused = last != nil && last.Rollout == r.ID && r.Repair.Allows(id)
		r.Repair.First = cmp.Or(r.Repair.First, id)
	case m.To == rollout.Soaking && !o.Unrepaired && last.Repairable(r, id):
		r.Repair.Works = true
	}
}

// endWaits lets a host be tried again wherever its time has come.
func (s *State) endWaits(id fleet.HostID, h *Host) {
	due := s.retries[id]
	if h.Aside != nil && !h.Aside.Retry.After(due) {
		h.Aside = new(*h.Aside)
		h.Aside.Retry = time.Time{}
	}
	h.retryChecks(func(retry time.Time) bool { return !retry.After(due) })
	s.scheduleRetry(id, h)
}

func (h *Host) retryChecks(due func(time.Time) bool) {
	h.FailedChecks = slices.Clone(h.FailedChecks)
	for i, f := range h.FailedChecks {
		if due(f.Retry) {
			h.FailedChecks[i].Retry = time.Time{}
		}
	}
}

// scheduleRetry notes the earliest time at which a host that was set aside is tried again.
func (s *State) scheduleRetry(id fleet.HostID, h *Host) {
	var next time.Time
	if h.Aside != nil {
		next = h.Aside.Retry
	}
	for _, f := range h.FailedChecks {
		if !f.Retry.IsZero() && (next.IsZero() || f.Retry.Before(next)) {
			next = f.Retry
		}
	}
	if was, waited := s.retries[id]; waited && was.Equal(s.nextRetry) {
		s.nextRetry = time.Time{}
	}
	if next.IsZero() {
		delete(s.retries, id)
	} else if s.retries[id] = next; next.Before(s.nextRetry) {
		s.nextRetry = next
	}
}
