package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
)

// noteOrigin records how a rollout was started, and by what kind of key.
func (s *State) noteOrigin(r *rollout.Rollout, c Command, version int) {
	if version < partsVersion {
		return
	}
	if parent := s.rollouts[c.Retries]; parent != nil {
		r.FollowUp(parent)
		parent.EndRetry(true)
		return
	}
	var stored *StoredPolicy
	if c.Standing != nil {
		stored = s.Standing[c.Standing.Name]
	} else if c.Feed != nil {
		stored = s.Standing[c.Feed.Policy]
	} else if c.Unscheduled {
		stored = s.Standing[r.Policy.Name]
	}
	switch {
	case stored != nil:
		r.Origin, r.Limited = rollout.OriginPolicy, stored.Limited
	case s.Standing[r.Policy.Name] != nil:
		r.Origin, r.Limited = rollout.OriginNamesake, c.Few
	default:
		r.Origin, r.Limited = rollout.OriginDirect, c.Few
	}
}

// Own returns the experience of a rollout's policy alone. It is nil if there is none, and can be read.
func (t *TrackRecord) Own(r *rollout.Rollout) *TrackRecord {
	return t.ownOf(r.Tester())
}

func (t *TrackRecord) ownOf(tester string) *TrackRecord {
	if t == nil {
		return nil
	}
	return t.Testers[tester]
}

// editOwn returns the record of Own, which is about to change.
func (t *TrackRecord) editOwn(r *rollout.Rollout) *TrackRecord {
	if t.Testers == nil {
		t.Testers = map[string]*TrackRecord{}
	}
	if t.Own(r) == nil {
		t.Testers[r.Tester()] = &TrackRecord{}
	}
	t.Own(r).At = t.At
	return t.Own(r)
}

// For returns the record by which a rollout judges the update: its policy's own if that disputes it.
func (t *TrackRecord) For(r *rollout.Rollout) *TrackRecord {
	if own := t.Own(r); own.Disputed() && !t.Confirmed() {
		return own
	}
	return t
}

// Runners returns how many hosts are known to run the update, as a rollout sees it. t may be nil.
func (t *TrackRecord) Runners(r *rollout.Rollout) int {
	return max(cmp.Or(t, &TrackRecord{}).Healthy, cmp.Or(t.Own(r), &TrackRecord{}).Healthy)
}

// noteHealthy adds n to the hosts that run an update well. Those of a limited key outweigh no other host.
func (s *State) noteHealthy(r *rollout.Rollout, release packages.Release, n int, at time.Time) {
	t := s.Updates.edit(release, at)
	if !r.Limited {
		t.Healthy = max(0, t.Healthy+n)
	}
	if r.Origin != "" {
		own := t.editOwn(r)
		own.Healthy = max(0, own.Healthy+n)
	}
}

// noteHealthyPeer follows noteHealthy, for the peer group of those hosts.
func (s *State) noteHealthyPeer(r *rollout.Rollout, release packages.Release, group peers.Group, n int) {
	add := func(t *TrackRecord) {
		g := t.editGroup(group)
		g.Healthy = max(0, g.Healthy+n)
	}
	if !r.Limited {
		add(s.Updates.Of(release))
	}
	if r.Origin != "" {
		add(s.Updates.Of(release).Own(r))
	}
}

// forgetFailures makes an update untried for one tester.
func (s *State) forgetFailures(release packages.Release, tester string) {
	t := cmp.Or(s.Updates.Of(release), &TrackRecord{})
	delete(t.Testers, tester)
	t.Passes = without(t.Passes, func(p Pass) bool { return p.Policy == tester })
	for id, h := range s.hosts {
		if x := h.LastFailure(release); x == nil || x.Tester != tester || x.Own {
			continue
		}
		h.forgetRetried(release)
		h.Rejected = without(h.Rejected, func(x Rejection) bool { return x.Release == release })
		if slices.Contains(t.Claimants, id) { // it must not confirm its own claim
			t.dropWitness(id)
			t.Claims, t.Claimants = t.Claims-1, without(t.Claimants, func(other fleet.HostID) bool { return other == id })
		}
	}
}
