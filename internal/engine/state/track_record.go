package state

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
)

// TrackRecord is the fleet's experience with one version of a source package. It outlives rollouts.
type TrackRecord struct {
	Version string `json:"version"`
	Passes  []Pass `json:"passes,omitempty"`
	// Healthy counts the hosts that installed it and passed their checks.
	Healthy int `json:"healthy,omitempty"`
	// Claims counts the hosts that failed with it since a canary last passed. Claimants are the first
	// of them, and Symptom is what the first one reported.
	Claims    int            `json:"claims,omitempty"`
	Claimants []fleet.HostID `json:"claimants,omitempty"`
	Symptom   string         `json:"symptom,omitempty"`
	// Witnesses have the evidence of the latest of them, and Groups the counts of each peer group.
	Witnesses []Witness     `json:"witnesses,omitempty"`
	Groups    []GroupRecord `json:"groups,omitempty"`
	// Testers has the counts of each policy alone, by Rollout.Tester. They include what does not count for the fleet.
	Testers map[string]*TrackRecord `json:"testers,omitempty"`
	// At is when it last changed.
	At time.Time `json:"at"`
}

// Pass says that an update has passed its canary under one policy, on one platform.
type Pass struct {
	Policy   string            `json:"policy"`
	Target   string            `json:"target"`
	Platform packages.Platform `json:"platform"`
	// Peers are the groups whose canary has passed.
	Peers []peers.Group `json:"peers,omitempty"`
	// Complete is when a rollout with the update finished its waves, or the zero time.
	Complete time.Time `json:"complete,omitzero"`
}

// TrackRecords has the records of each source package.
type TrackRecords map[string][]*TrackRecord

const (
	// claimWeight is how many healthy hosts outweigh one that failed.
	claimWeight = 10
	// maxClaimants, maxTrackedVersions and maxTrackedSources bound the state.
	maxClaimants, maxTrackedVersions, maxTrackedSources = 3, 8, 10_000
)

// Of returns the record of an update. That of an update which no host has tried is nil, and can be read.
func (all TrackRecords) Of(release packages.Release) *TrackRecord {
	for _, t := range all[release.Source()] {
		if t.Version == release.Version() {
			return t
		}
	}
	return nil
}

// edit returns the record of an update that is about to change.
func (all TrackRecords) edit(release packages.Release, at time.Time) *TrackRecord {
	t := all.Of(release)
	if t == nil {
		t = &TrackRecord{Version: release.Version()}
		others := all[release.Source()]
		slices.SortStableFunc(others, func(a, b *TrackRecord) int { return a.At.Compare(b.At) })
		all[release.Source()] = append(others[max(0, len(others)-maxTrackedVersions+1):], t)
	}
	t.At = at
	return t
}

// forget makes an update untried again.
func (all TrackRecords) forget(release packages.Release) {
	source := release.Source()
	if all[source] = slices.DeleteFunc(all[source], func(t *TrackRecord) bool { return t.Version == release.Version() }); len(all[source]) == 0 {
		delete(all, source)
	}
}

// prune drops the sources that have not changed for longest, once there are too many.
func (all TrackRecords) prune() {
	if len(all) <= maxTrackedSources {
		return
	}
	last := func(source string) time.Time { return all[source][len(all[source])-1].At }
	sources := slices.SortedFunc(maps.Keys(all), func(a, b string) int { return cmp.Or(last(a).Compare(last(b)), cmp.Compare(a, b)) })
	for _, source := range sources[:len(sources)-maxTrackedSources] {
		delete(all, source)
	}
}

// Proven returns the versions of a source that a rollout's policy has taken through all its waves.
func (all TrackRecords) Proven(source string, r *rollout.Rollout, on packages.Platform) (versions []string) {
	for _, t := range all[source] {
		if p := t.pass(r, on); p != nil && !p.Complete.IsZero() {
			versions = append(versions, t.Version)
		}
	}
	return versions
}

func (t *TrackRecord) pass(r *rollout.Rollout, on packages.Platform) *Pass {
	if t == nil {
		return nil
	}
	for i := range t.Passes {
		if p := &t.Passes[i]; p.Platform.Same(on) && p.Policy == r.Tester() && p.Target == r.Policy.Target.Name {
			return p
		}
	}
	return nil
}

func (t *TrackRecord) editPass(r *rollout.Rollout, on packages.Platform) *Pass {
	if t.pass(r, on) == nil {
		t.Passes = append(t.Passes, Pass{Policy: r.Tester(), Target: r.Policy.Target.Name, Platform: on})
	}
	return t.pass(r, on)
}

// Disputed reports whether enough hosts have failed with the update that a canary has to test it again.
func (t *TrackRecord) Disputed() bool {
	if t == nil || t.Claims == 0 {
		return false
	}
	failing := t.Claims
	for _, g := range t.Groups {
		failing += g.Ailing
	}
	return failing*claimWeight >= t.Healthy
}

// Confirmed reports whether a second host has failed with a disputed update, in the fleet or in one peer group. It then needs a ruling.
func (t *TrackRecord) Confirmed() bool {
	if t == nil {
		return false
	}
	inFleet := t.Disputed() && t.Claims >= gate.RevertHosts
	return inFleet || slices.ContainsFunc(t.Groups, GroupRecord.confirmed)
}

// Outweighed reports whether at least as many hosts have failed with the update as run it well.
func (t *TrackRecord) Outweighed() bool { return t != nil && t.Claims > 0 && t.Claims >= t.Healthy }

// Works reports whether hosts run the update well, and nothing disputes that.
func (t *TrackRecord) Works() bool { return t != nil && len(t.Passes) > 0 && !t.Disputed() }

// Final reports whether the update is past its watch period under a rollout's policy.
func (t *TrackRecord) Final(r *rollout.Rollout, on packages.Platform, now time.Time) bool {
	p := t.pass(r, on)
	return p != nil && !p.Complete.IsZero() && now.Sub(p.Complete) >= r.Policy.Gate.Crashes.Cap.Within
}

// NeedsCanary reports whether a rollout may give the update to only one host at a time.
func (t *TrackRecord) NeedsCanary(r *rollout.Rollout, on packages.Platform) bool {
	p := t.pass(r, on)
	if p == nil {
		return true
	}
	return p.Complete.IsZero() && t.For(r).Disputed()
}

// Passed reports whether a canary of a rollout's policy has passed with the update.
func (t *TrackRecord) Passed(r *rollout.Rollout, on packages.Platform) bool {
	return t.pass(r, on) != nil
}

// DisputedIn reports whether claims keep a rollout from giving the update to more than one host of a peer group.
func (t *TrackRecord) DisputedIn(r *rollout.Rollout, on packages.Platform, g peers.Group) bool {
	if p := t.pass(r, on); p != nil && !p.Complete.IsZero() {
		return false
	}
	record := t.For(r)
	own := record.Group(g)
	works := own.Passed && !own.Young && own.Claims == 0
	failedInGroup := own.disputed() || t.Own(r).Group(g).disputed()
	mayFailLikeOthers := record.Disputed() && !works
	return failedInGroup || mayFailLikeOthers
}

// AwaitsGroup reports whether a peer group lacks a canary of its own for an update that is not proven yet.
func (t *TrackRecord) AwaitsGroup(r *rollout.Rollout, on packages.Platform, g peers.Group) bool {
	p := cmp.Or(t.pass(r, on), &Pass{})
	return p.Complete.IsZero() && !slices.Contains(p.Peers, g) && len(p.Peers)+len(r.Canaries) < peers.MaxGroups
}

// CanaryFor returns a canary that is testing an update for a rollout, in one peer group or in any if that is nil.
// It may be one of another rollout, if isAwaited says so and that rollout is not limited.
// A rollout in a hurry waits for no slower one, because a regular canary may soak for hours, unless that is being undone.
func (s *State) CanaryFor(r *rollout.Rollout, on packages.Platform, release packages.Release, group *peers.Group) *rollout.Canary {
	if c := r.CanaryAmong(on, release, group); c != nil {
		return c
	}
	return s.CanaryElsewhere(r, on, release, group)
}

// CanaryElsewhere is CanaryFor without the rollout's own canaries.
func (s *State) CanaryElsewhere(r *rollout.Rollout, on packages.Platform, release packages.Release, group *peers.Group) *rollout.Canary {
	for _, id := range s.RolloutIDs {
		other := s.rollouts[id]
		c := other.CanaryAmong(on, release, group)
		bindsOthers := id != r.ID && !other.Limited
		if c == nil || !bindsOthers || !s.isAwaited(other, c) {
			continue
		}
		if slower := other.Policy.Haste() < r.Policy.Haste(); !slower || s.isUndoing(other, c) {
			return c
		}
	}
	return nil
}

// isAwaited reports whether a rollout's canary is heading for a verdict. A pause or a hold may last for weeks, so nobody
// waits for those. But a canary that has a symptom is tested by an undo, although that symptom holds its rollout.
func (s *State) isAwaited(r *rollout.Rollout, c *rollout.Canary) bool {
	if s.Permits(r.ID) {
		return true
	}
	h := s.Decided(c.Host)
	return r.Phase != rollout.PhasePaused && h != nil && h.Trouble.Accuses(r.ID)
}

// isUndoing reports whether a canary's verdict is minutes away. An undo that is stuck holds its rollout.
func (s *State) isUndoing(r *rollout.Rollout, c *rollout.Canary) bool {
	h := s.Decided(c.Host)
	return s.Permits(r.ID) && h != nil && h.Phase == rollout.Reverting && h.Trouble.Accuses(r.ID)
}

// activeCanaries counts the canaries that other rollouts wait for, and once more those that all wait for.
func (s *State) activeCanaries() (n int) {
	for _, r := range s.rollouts {
		for i := range r.Canaries {
			if s.isAwaited(r, &r.Canaries[i]) {
				n++
			}
			if s.isUndoing(r, &r.Canaries[i]) {
				n++
			}
		}
	}
	return n
}

// notePass records that a canary has soaked with its updates.
func (s *State) notePass(r *rollout.Rollout, c rollout.Canary, rec Record) {
	at := rec.At
	for _, release := range c.Releases {
		if rec.Version >= verdictsVersion {
			s.passCanary(r, c, release, at)
			continue
		}
		t := s.Updates.edit(release, at)
		if !r.Limited {
			t.clearClaims()
		}
		if own := t.Own(r); own != nil {
			own.clearClaims()
		}
		if p := t.editPass(r, c.Platform); r.Phase == rollout.PhaseComplete {
			p.Complete = at
		}
	}
	if r.Tested = at; r.Phase == rollout.PhaseComplete {
		s.noteProven(r, c.Platform, func(release packages.Release) bool { return slices.Contains(c.Releases, release) }, at)
	}
}

// noteComplete starts the watch period of the updates that have passed in a rollout.
func (s *State) noteComplete(r *rollout.Rollout, at time.Time) {
	for i := range r.Sets {
		for _, e := range r.Sets[i].Entries() {
			t := s.Updates.Of(e.Release)
			if p := t.pass(r, r.Sets[i].Platform); p != nil && p.Complete.IsZero() && !t.For(r).Disputed() {
				p.Complete = at
			}
		}
	}
	s.provePassed(r, at)
	s.Updates.prune()
	s.invalidatePlans()
}

// provePassed offers the updates that have passed their canary in a rollout as proofs.
func (s *State) provePassed(r *rollout.Rollout, at time.Time) {
	for i := range r.Sets {
		s.noteProven(r, r.Sets[i].Platform, func(release packages.Release) bool {
			t := s.Updates.Of(release)
			if r.Origin == "" {
				return t.pass(r, r.Sets[i].Platform) != nil && !t.Disputed()
			}
			return t.pass(r, r.Sets[i].Platform) != nil && !s.UpdateBlockedFor(r, release)
		}, at)
	}
}

// noteClaim is noteWitness for the records before verdictsVersion, in which two claims blocked an update.
func (s *State) noteClaim(r *rollout.Rollout, release packages.Release, f rollout.Finding, local bool, at time.Time) {
	t := s.Updates.edit(release, at)
	if !local {
		t.addClaim(f)
	}
	hasOwnChecks := r.Partial() && len(r.Policy.Checks) > 0
	if local || hasOwnChecks {
		t.editOwn(r).addClaim(f)
	}
	switch own := (Confirmed{release, r.ID, true}); {
	case s.UpdateBlocked(release) || slices.ContainsFunc(s.Confirmed, func(c Confirmed) bool { return c.Release == release && !c.Local }):
	case !local && t.Confirmed():
		s.Confirmed = append(s.Confirmed, Confirmed{Release: release, Rollout: r.ID})
	case t.Own(r).Confirmed() && !s.UpdateBlockedFor(r, release) && !slices.Contains(s.Confirmed, own):
		s.Confirmed = append(s.Confirmed, own)
	}
	s.invalidatePlans()
}

func (t *TrackRecord) addClaim(f rollout.Finding) {
	t.Claims, t.Symptom = t.Claims+1, cmp.Or(t.Symptom, f.Detail)
	if len(t.Claimants) < maxClaimants {
		t.Claimants = append(t.Claimants, f.Host)
	}
}

func (t *TrackRecord) clearClaims() { t.Claims, t.Claimants, t.Symptom = 0, nil, "" }

// blockConfirmed applies UpdateBlocked.
func (s *State) blockConfirmed(e UpdateEvent, at time.Time) {
	s.Confirmed = without(s.Confirmed, func(c Confirmed) bool {
		return c.Release == e.Release && (!e.Local || c == Confirmed{e.Release, e.Rollout, true})
	})
	if e.Ruling != nil {
		s.applyRuling(e, at)
	} else if r := s.rollouts[e.Rollout]; r != nil || !e.Local {
		s.block(r, e.Local, Bad{Rollout: e.Rollout, Reason: e.Reason, At: at}, func(blocks blockTable, bad Bad) { blocks.blockUpdates([]packages.Release{e.Release}, bad) })
	}
}

// Confirmed is an update on which the next record rules.
type Confirmed struct {
	Release packages.Release `json:"release"`
	Rollout string           `json:"rollout"`
	// Local is set if the block binds only the hosts of the rollout.
	Local bool `json:"local,omitempty"`
}
