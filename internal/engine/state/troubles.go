package state

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Trouble is the gravest lasting symptom of a host that a package rollout has changed. It is replaced, never changed.
type Trouble struct {
	Rollout string          `json:"rollout"`
	Since   time.Time       `json:"since"`
	Peers   peers.Group     `json:"peers,omitempty"`
	Symptom verdict.Symptom `json:"symptom,omitzero"`
	Detail  string          `json:"detail,omitempty"`
	// After is how long the host had been back in rotation.
	After time.Duration `json:"after_ns,omitempty"`
	// Suspects are the packages of the rollout that may be the cause. It is "" if the cause lies outside.
	Suspects packages.Pick `json:"suspects,omitempty"`
	// Isolated is set if they are one update, and no other rollout's update is suspected.
	Isolated bool `json:"isolated,omitempty"`
	// Early is set if the host was a canary, or in its own soak, so that its report alone calls for an undo.
	Early bool `json:"early,omitempty"`
	// Final is set for the failed order of a released agent, which never reports that the symptom has ended.
	Final bool `json:"final,omitempty"`
	// Outlasted is set once the rollout no longer waits for a cause that lies outside to end.
	Outlasted bool `json:"outlasted,omitempty"`
	// Test is zero until the host is to undo its updates.
	Test UndoTest `json:"test,omitzero"`
}

// UndoTest is an undo that shows whether updates have caused a symptom.
type UndoTest struct {
	// Ordered is when the host was queued, and Ended when its undo ended.
	Ordered time.Time `json:"ordered,omitzero"`
	Ended   time.Time `json:"ended,omitzero"`
	// Evidence has the result once it has ended.
	Evidence verdict.Evidence `json:"evidence,omitzero"`
	UnitLog  string           `json:"unit_log,omitempty"`
	// ForOthers is set if the host has no symptom itself, but may serve those that do.
	ForOthers bool `json:"for_others,omitempty"`
	// Partial is set if it undoes only the suspects, because a later rollout has replaced another of its updates.
	Partial bool `json:"partial,omitempty"`
}

// awaits reports whether an order is the undo that the test still waits for. An undo of named updates is that only for a partial test.
func (t UndoTest) awaits(act *Act) bool {
	undoesSuspects := act.WayBack && (act.Packages.Only == "" || t.Partial)
	return undoesSuspects && t.Ended.IsZero()
}

// Accuses reports whether updates of a rollout may have caused the trouble, which may be nil.
func (x *Trouble) Accuses(rolloutID string) bool {
	return x != nil && x.Rollout == rolloutID && x.Suspects != ""
}

// OutlastedIn reports whether a rollout goes on without the host that has the trouble, which may be nil.
func (x *Trouble) OutlastedIn(rolloutID string) bool {
	return x != nil && x.Rollout == rolloutID && x.Outlasted
}

// Tested reports whether an undo tests the trouble, which may be nil.
func (x *Trouble) Tested() bool { return x != nil && !x.Test.Ordered.IsZero() }

// TestedIn reports whether an undo of a rollout's updates tests the trouble, which may be nil.
func (x *Trouble) TestedIn(rolloutID string) bool { return x.Tested() && x.Rollout == rolloutID }

// Precedes reports whether an undo in another rollout has yet to test the trouble, which may be nil. A rollout's own revert would fail on that symptom.
func (x *Trouble) Precedes(rolloutID string) bool {
	testPending := x.Tested() && x.Test.Ended.IsZero()
	return testPending && x.Rollout != rolloutID && !x.Test.ForOthers
}

// Releases returns the suspected updates.
func (x *Trouble) Releases(r *rollout.Rollout) []packages.Release {
	return x.Suspects.In(r.AllSets()).Releases()
}

// Troubled returns the hosts that have a Trouble, sorted. The caller must not change the result.
func (s *State) Troubled() []fleet.HostID { return s.troubled }

// setTrouble replaces the trouble of a host. x may be nil.
func (s *State) setTrouble(id fleet.HostID, h *Host, x *Trouble) {
	h.Trouble = x
	switch i, listed := slices.BinarySearch(s.troubled, id); {
	case x != nil && !listed:
		s.troubled = slices.Insert(s.troubled, i, id)
	case x == nil && listed:
		s.troubled = slices.Delete(s.troubled, i, i+1)
	}
}

// ControlChecks returns the checks that a host runs for an inquiry, and whether it is asked to. Those are the
// controls, and released agents whose order has failed, because only checks show whether their symptom ends.
func (s *State) ControlChecks(id fleet.HostID) (checks wire.HealthChecks, asked bool) {
	if h := s.hosts[id]; h != nil && h.Trouble != nil && h.Trouble.Final {
		checks, asked = s.rollouts[h.Trouble.Rollout].Policy.Checks, true
	}
	for _, rolloutID := range s.RolloutIDs {
		r := s.rollouts[rolloutID]
		for _, q := range r.Inquiries {
			if !slices.Contains(q.Controls, id) {
				continue
			}
			checks, asked = checks.With(r.Policy.Checks), true
			if q.Unit != "" {
				checks = checks.With(wire.HealthChecks{{Kind: wire.UnitCheck, Target: q.Unit}})
			}
		}
	}
	return checks, asked
}

// applyTroubleEvent applies the events about symptoms in rotation.
func (s *State) applyTroubleEvent(r *rollout.Rollout, e UpdateEvent, rec Record) error {
	switch {
	case e.Kind == TroubleNoted && e.Trouble != nil:
		h := s.host(e.Host)
		if h.Trouble == nil || h.Trouble.Rollout != r.ID {
			r.Troubles++
		}
		s.setTrouble(e.Host, h, e.Trouble)
	case e.Kind == TroubleEnded:
		s.endTrouble(r, e.Host)
	case e.Kind == InquirySet && e.Inquiry != nil:
		r.SetInquiry(*e.Inquiry)
	case e.Kind == InquiryClosed && e.Inquiry != nil:
		r.CloseInquiry(*e.Inquiry)
	case e.Kind == UndoTried && e.Trouble != nil:
		s.startTest(r, e.Host, e.Trouble)
	case e.Kind == UndoJudged && e.Outcome != nil && s.host(e.Host).Trouble != nil:
		s.judgeUndo(r, e, rec)
	default:
		return fmt.Errorf("update event %q of host %s in rollout %s: %w", e.Kind, e.Host, r.ID, rollout.ErrIllegal)
	}
	return nil
}

func (s *State) startTest(r *rollout.Rollout, id fleet.HostID, x *Trouble) {
	h := s.host(id)
	if s.setTrouble(id, h, x); x.Test.Partial {
		for _, release := range x.Releases(r) {
			h.Withdrawn = append(slices.Clip(h.Withdrawn), Withdrawal{r.ID, release})
		}
	}
	s.orderUndo(r, id, !x.Test.Partial)
}

// endTrouble also calls off the test of the trouble. An undo of named updates stays due.
func (s *State) endTrouble(r *rollout.Rollout, id fleet.HostID) {
	h := s.host(id)
	if _, queued := r.Undoing[id]; h.Trouble.Tested() && queued && r.Phase != rollout.PhaseReverted {
		if h.Trouble.Test.Partial {
			h.dropWithdrawals(r, h.Trouble.Releases(r))
		}
		dropUndo(r, id)
		if x := h.InstallOf(r.ID); x != nil && len(h.WithdrawnOf(r, x.Pick)) > 0 {
			s.orderUndo(r, id, false)
		}
	}
	s.setTrouble(id, h, nil)
}

// dropWithdrawals takes back one withdrawal of each update. A second one has another cause, and stays.
func (h *Host) dropWithdrawals(r *rollout.Rollout, releases []packages.Release) {
	for _, release := range releases {
		if at := slices.Index(h.Withdrawn, Withdrawal{r.ID, release}); at >= 0 {
			h.Withdrawn = slices.Delete(slices.Clone(h.Withdrawn), at, at+1)
		}
	}
}

// judgeUndo applies what an undo has shown. A canary goes on to test the updates that it does not accuse.
func (s *State) judgeUndo(r *rollout.Rollout, e UpdateEvent, rec Record) {
	h := s.host(e.Host)
	x := h.Trouble
	s.setTrouble(e.Host, h, nil)
	s.invalidatePlans()
	if x.Test.Evidence.Passed {
		r.NoteRecovered(e.Host)
	}
	for _, f := range e.Outcome.Findings {
		if f.Evidence.Cures > 0 {
			r.Cured = rec.At
		}
		s.noteRecurrence(r, h, f.On(e.Host))
	}
	s.noteFindings(r, e.Host, e.Outcome, rec)
	if len(e.Outcome.Findings) > 0 && len(e.Outcome.Claims) == 0 {
		s.disproveFor(r, s.undoneUpdates(r))
	}
	c, canary := r.TakeCanary(e.Host)
	c.Releases = without(c.Releases, func(release packages.Release) bool {
		no := h.Rejection(release)
		return no != nil && no.Rollout == r.ID
	})
	if canary && c.Releases != nil {
		c.Until, c.Interrupted = time.Time{}, rec.At
		r.Canaries = append(r.Canaries, c)
	}
}

// followTest notes the start and the end of an undo that tests a trouble. A canary keeps its updates meanwhile, so that no other host gets them.
func (m *updateMove) followTest(id fleet.HostID, h *Host, act *Act) {
	if !h.Trouble.TestedIn(m.r.ID) {
		return
	}
	if m.To == rollout.Reverting {
		if c, canary := m.r.TakeCanary(id); canary {
			c.Until, c.Interrupted = time.Time{}, m.at
			m.r.Canaries = append(m.r.Canaries, c)
			m.s.invalidatePlans()
		}
	} else if !m.To.Acting() && h.Trouble.Test.awaits(act) {
		x := *h.Trouble
		keptSome := m.Outcome != nil && len(m.Outcome.Stays) > 0
		undone := !m.revertFailed() && !keptSome
		x.Test.Ended, x.Test.Evidence.Persisted = m.at, m.Persisted
		if undone && !m.Persisted {
			x.Test.Evidence.Cures = 1
		}
		h.Trouble = &x
	}
}
