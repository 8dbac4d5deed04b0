package command

import (
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// A follow-up is a rollout with the policy and the versions of an earlier one. It is the next run of a one-off
// rollout that has suspects, and it completes a run in which hosts have tried suspects one after another.

// followUp returns the record that starts a follow-up or drops it, or an empty record.
func (x *Scheduler) followUp(s *state.State, v *inventory.Inventory, now time.Time) state.Record {
	for _, id := range s.RolloutIDs {
		r := s.Rollout(id)
		due := r.Retry.Deferred || !r.Retry.At.IsZero() && !now.Before(r.Retry.At)
		if !due || !finished(r) || now.Sub(v.ListensSince) < settle || AwaitsShards(v, r.Policy, now) {
			continue
		}
		if x.defers() {
			break
		}
		rec := s.NextRecord(now)
		if !mayFollow(s, v, r, now) || !followUpHasWork(s, v, r, rec.At) {
			rec.Updates = []state.UpdateEvent{{Kind: state.RetryDropped, Rollout: r.ID}}
			return rec
		}
		by, _, _ := strings.Cut(r.By, retryOf)
		rec.Command = &state.Command{Verb: state.Start, Rollout: s.NextID(), Retries: r.ID, By: by + retryOf + r.ID + ")", Person: r.Person,
			Policy: r.Source, Sets: r.Sets, Substituted: r.Substituted, Most: r.Most, Revision: r.Revision}
		return rec
	}
	return state.Record{}
}

const retryOf = " (retry of rollout "

// finished reports whether a rollout has its result, and no host still tests or undoes its updates.
func finished(r *rollout.Rollout) bool {
	return r.Result != nil && !r.AwaitsResult() && !r.Stopped() && !r.AnyActing() && r.Phase != rollout.PhaseReverting && len(r.Canaries)+len(r.Inquiries) == 0
}

// mayFollow reports whether nothing has taken the place of a rollout: an operator's decision, a change of its policy or a later run.
func mayFollow(s *state.State, v *inventory.Inventory, r *rollout.Rollout, now time.Time) bool {
	if r.Phase == rollout.PhaseAborted || r.Phase == rollout.PhaseReverted && r.StoppedBy == "" {
		return false
	}
	if r.Origin == rollout.OriginPolicy {
		p, started := s.Standing[r.Policy.Name], v.Wall(now).Add(r.RunStart().Sub(now))
		if p == nil || p.Suspended != "" || p.Applied.After(started) {
			return false
		}
	}
	return !slices.ContainsFunc(s.Rollouts(), func(later *rollout.Rollout) bool {
		return s.Newer(later, r) && later.Continues(r) && later.Policy.Select.String() == r.Policy.Select.String()
	})
}

func followUpHasWork(s *state.State, v *inventory.Inventory, r *rollout.Rollout, now time.Time) bool {
	next := rollout.New(s.NextID(), r.By, r.Source, r.Policy, now)
	next.Sets = r.Sets
	next.FollowUp(r)
	terms := eligible.NewTerms(s, v, next, now)
	for _, h := range v.ByID {
		if !r.Policy.Select.Matches(h.Labels) {
			continue
		}
		if task, _ := terms.Offer(h, now); task != nil {
			return true
		}
	}
	return false
}

// nextFollowUp returns when time alone next makes a follow-up due, or the zero time.
func nextFollowUp(s *state.State, now time.Time) (due time.Time) {
	for _, id := range s.RolloutIDs {
		r := s.Rollout(id)
		at := r.Retry.At
		if (r.Retry.Deferred || !at.IsZero() && !at.After(now)) && finished(r) { // it waits for reports
			at = now.Add(Retry)
		}
		if at.After(now) && (due.IsZero() || at.Before(due)) {
			due = at
		}
	}
	return due
}
