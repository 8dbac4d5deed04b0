package state

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// Why returns the reason of a block with its verdict, if it has one.
func (b Bad) Why() string {
	if b.Ruling == nil {
		return b.Reason
	}
	return FirstLine(b.Reason) + "; " + b.Ruling.String()
}

// ownBlock returns the local block that a rollout's selector has for an update, and whether there is one.
func (s *State) ownBlock(r *rollout.Rollout, release packages.Release) (Bad, bool) {
	for _, scope := range s.localBlocks {
		if bad, blocked := scope.Targets[UpdateKey(release)]; blocked && scope.Hosts.String() == r.Policy.Select.String() {
			return bad, true
		}
	}
	return Bad{}, false
}

// blockIn returns the block of the fleet, or the local one of a rollout.
func (s *State) blockIn(r *rollout.Rollout, local bool, release packages.Release) (Bad, bool) {
	if local {
		return s.ownBlock(r, release)
	}
	bad, blocked := s.BadTargets[UpdateKey(release)]
	return bad, blocked
}

// Ruled returns the block of an update that has a ruling and concerns a rollout, and whether there is one.
func (s *State) Ruled(r *rollout.Rollout, release packages.Release) (Bad, bool) {
	if bad := s.BadTargets[UpdateKey(release)]; bad.Ruling != nil {
		return bad, true
	}
	bad, _ := s.ownBlock(r, release)
	return bad, bad.Ruling != nil
}

// OnRetry reports whether a rollout tries a blocked update again.
func (s *State) OnRetry(r *rollout.Rollout, release packages.Release) bool {
	own, _ := s.ownBlock(r, release)
	return s.BadTargets[UpdateKey(release)].DueIn(r) || own.DueIn(r)
}

// noteWitness counts a host that failed with an update, and queues a ruling if that is due. e is the
// evidence of all its tries. A local claim counts only for the rollout's policy.
func (s *State) noteWitness(r *rollout.Rollout, release packages.Release, f rollout.Finding, e verdict.Evidence, local bool, at time.Time) {
	t, soaks := s.Updates.edit(release, at), s.canarySoaks(release)
	if !local {
		t.addWitness(f, e, at)
	}
	hasOwnChecks := r.Partial() && len(r.Policy.Checks) > 0
	if local || hasOwnChecks {
		t.editOwn(r).addWitness(f, e, at)
	}
	for c, soak := range s.canarySoaks(release) { // a shorter soak would clear the claim without testing it
		c.Until = c.Until.Add(max(0, soak-soaks[c]))
	}
	s.queueRuling(r, release, local)
}

// queueRuling has the next record block an update, or revise its block, if the evidence calls for that.
// Evidence that is too weak for a block of the whole fleet may still block it on the rollout's own hosts.
func (s *State) queueRuling(r *rollout.Rollout, release packages.Release, local bool) {
	s.invalidatePlans()
	t, c := s.Updates.Of(release), Confirmed{Release: release, Rollout: r.ID}
	old, blocked := s.blockIn(r, false, release)
	if blocked && old.Ruling == nil { // it needs no proof, so no evidence changes it
		return
	}
	concernsFleet := !local && (blocked || t.Confirmed())
	if !concernsFleet {
		boundByFleet := blocked && old.Ruling.BindsAll() && !old.DueIn(r)
		c.Local = true
		old, blocked = s.ownBlock(r, release)
		needsOwnRuling := old.Ruling != nil
		if !blocked {
			needsOwnRuling = t.Own(r).Confirmed()
		}
		if boundByFleet || !needsOwnRuling {
			return
		}
	}
	_, ruling := s.RulingOn(c)
	queued := slices.ContainsFunc(s.Confirmed, func(o Confirmed) bool {
		coversFleet := o.Release == release && !o.Local
		return o == c || coversFleet
	})
	if !queued && !ruling.Same(old.Ruling) {
		s.Confirmed = append(s.Confirmed, c)
	}
}

// RulingOn returns the ruling on an update that is to be blocked, and the record that it rests on, which may be nil.
func (s *State) RulingOn(c Confirmed) (*TrackRecord, *verdict.Ruling) {
	t, r := s.Updates.Of(c.Release), s.rollouts[c.Rollout]
	if r == nil {
		return t, t.Ruling()
	}
	if own := t.Own(r); c.Local && own != nil && own.Claims > 0 {
		t = own
	}
	ruling := t.Ruling()
	old, _ := s.blockIn(r, c.Local, c.Release)
	if old.Ruling == nil {
		return t, ruling
	}
	ruling.Tries = old.Ruling.Tries
	if old.DueIn(r) && slices.Contains(r.Retry.Tried, c.Release) {
		ruling.Tries++
	}
	// The record keeps only the latest witnesses, and none of another shard.
	if old.Ruling.Evidence.Verdict() == verdict.AtFault && !old.Ruling.Lone && !t.recurred() {
		ruling.Evidence, ruling.Lone, ruling.Late = old.Ruling.Evidence, false, old.Ruling.Late || ruling.Late
	}
	// One host takes no update from a group that the ruling spares, unless it has lost the same service as in the proof.
	ruling.Failed = slices.DeleteFunc(ruling.Failed, func(g peers.Group) bool {
		return !old.Ruling.Binds(g) && !t.Group(g).confirmed() && !t.repeats(g, ruling.Evidence)
	})
	return t, ruling.After(old.Ruling)
}

// applyRuling applies an UpdateBlocked event that has a ruling.
func (s *State) applyRuling(e UpdateEvent, at time.Time) {
	r := s.rollouts[e.Rollout]
	bad := Bad{Rollout: e.Rollout, Reason: e.Reason, At: at, Ruling: e.Ruling}
	if r == nil && e.Local {
		return
	}
	s.block(r, e.Local, bad, func(blocks blockTable, bad Bad) { blocks.rule(e.Release, bad) })
	s.followRuling(r, e.Release, e.Ruling, e.Local, at)
}

// rule stores a block with a ruling, unless the update has one that needs no proof.
func (blocks blockTable) rule(release packages.Release, bad Bad) {
	if old, blocked := blocks.targets[UpdateKey(release)]; blocked && old.Ruling != nil {
		blocks.replaceBlock(release, bad)
	} else if !blocked {
		blocks.blockUpdates([]packages.Release{release}, bad)
	}
}

// followRuling plans the retry of a suspect, and takes a proven late fault from the hosts that have it. r may be nil.
func (s *State) followRuling(r *rollout.Rollout, release packages.Release, ruling *verdict.Ruling, local bool, at time.Time) {
	if t := s.Updates.Of(release); t != nil {
		for i := range t.Passes { // it is proven no longer
			if p := &t.Passes[i]; !local || p.Policy == r.Tester() {
				p.Complete = time.Time{}
			}
		}
	}
	if r != nil && ruling.NextTry() == verdict.NextRun {
		r.PlanRetry(at, ruling.Tries+1)
	}
	if !withdraws(ruling) {
		return
	}
	for _, x := range s.Rollouts() {
		bound := x == r || !local
		if bound && len(x.Sets) > 0 && !Undone(x) {
			s.withdrawProven(x, release, ruling, at)
		}
	}
}

// withdraws reports whether a ruling takes its update from hosts that have passed their checks with it.
func withdraws(ruling *verdict.Ruling) bool {
	return ruling.Late && !ruling.Lone && ruling.Evidence.Verdict() == verdict.AtFault
}

// withdrawProven has the hosts that a ruling binds undo an update, unless they have run it through the watch period.
// The canary of a group in which no host has failed finishes its trial.
func (s *State) withdrawProven(r *rollout.Rollout, release packages.Release, ruling *verdict.Ruling, at time.Time) {
	conflicts, begun := NewConflicts(s, r, []packages.Release{release}), false
	for id, h := range s.hosts {
		place, x := h.In(r.ID), h.InstallOf(r.ID)
		installing := place.Leased && h.actsOnPick() && !h.Act.WayBack
		watched := place.Phase.Exposed() && at.Before(place.Since.Add(r.Watch()))
		var group peers.Group
		switch {
		case installing && slices.Contains(h.Act.Pick.In(r.AllSets()).Releases(), release):
			group = h.Act.Peers
		case watched && conflicts.Of(h).CanUndo():
			group = x.Peers
		default:
			continue
		}
		onTrial := r.CanaryOn(id) != nil && !slices.Contains(ruling.Failed, group)
		if onTrial || !ruling.Binds(group) || h.Withdraws(r, release) {
			continue
		}
		if !begun {
			r.BeginUndo([]packages.Release{release})
			begun = true
		}
		h.Withdrawn = append(slices.Clip(h.Withdrawn), Withdrawal{r.ID, release})
		if !installing {
			s.orderUndo(r, id, false)
		}
	}
}

// suspendReverted blocks the updates of a rollout that was reverted without proof against all of them.
func (s *State) suspendReverted(r *rollout.Rollout, c Change, at time.Time) {
	kernels := kernelCode(r, r.UsedReleases())
	rulings := map[packages.Release]*verdict.Ruling{}
	for _, release := range r.UsedReleases() {
		old, ruled := s.Ruled(r, release)
		stillBlocked := ruled && !old.DueIn(r)
		untried := old.DueIn(r) && !slices.Contains(r.Retry.Tried, release)
		if stillBlocked || untried || s.final(r, release, at) {
			continue
		}
		t, ruling := s.RulingOn(Confirmed{release, r.ID, c.Local})
		switch {
		case c.By != gate.RuleUnhealthy:
			ruling.Evidence, ruling.Lone = verdict.Evidence{Symptom: verdict.Symptom{Code: verdict.HostCrashed}, Failures: 1}, false
		case (t == nil || len(t.Witnesses) == 0) && slices.Contains(kernels, release): // an older agent does not say whether it booted
			ruling.Evidence.Symptom.Code = verdict.BootFailed
		}
		ruling.Spared, ruling.Narrow = nil, false
		rulings[release] = ruling
	}
	for _, release := range slices.Sorted(maps.Keys(rulings)) {
		s.block(r, c.Local, Bad{Rollout: r.ID, Reason: c.Reason, At: at, Presumed: true, Ruling: rulings[release]}, func(blocks blockTable, bad Bad) {
			blocks.blockImages(r, []packages.Release{release}, bad)
			blocks.rule(release, bad)
		})
		s.followRuling(r, release, rulings[release], c.Local, at)
	}
}

// final reports whether an update of a rollout is past its watch period on any platform.
func (s *State) final(r *rollout.Rollout, release packages.Release, at time.Time) bool {
	return slices.ContainsFunc(r.Sets, func(set packages.Set) bool { return s.Updates.Of(release).Final(r, set.Platform, at) })
}

// usualSoak returns how long a canary runs its updates unless one has failed late. Once they have
// passed in an emergency, the canaries of further groups take no longer than that of the first wave.
func (s *State) usualSoak(r *rollout.Rollout, wave int, c rollout.Canary) time.Duration {
	doubtful := func(release packages.Release) bool {
		t := s.Updates.Of(release)
		return t == nil || t.For(r).Disputed() || !t.Passed(r, c.Platform)
	}
	if r.Policy.Urgency == policy.Emergency && !slices.ContainsFunc(c.Releases, doubtful) {
		wave = 0
	}
	return r.CanarySoak(wave)
}

// canarySoak returns how long a canary of a wave runs its updates. If one has failed later than the usual soak, that would
// prove nothing, so it runs for half as long again as that took, up to the watch period.
func (s *State) canarySoak(r *rollout.Rollout, wave int, c rollout.Canary) time.Duration {
	var longest time.Duration
	for _, release := range c.Releases {
		for _, w := range cmp.Or(s.Updates.Of(release).For(r), &TrackRecord{}).Witnesses {
			longest = max(longest, w.After)
		}
	}
	return max(s.usualSoak(r, wave, c), min(outlasting(longest), r.Watch()))
}

// canarySoaks returns the canaries that are soaking with an update, and the soak that each needs by today's evidence.
func (s *State) canarySoaks(release packages.Release) map[*rollout.Canary]time.Duration {
	soaks := map[*rollout.Canary]time.Duration{}
	for _, r := range s.rollouts {
		for i := range r.Canaries {
			if c := &r.Canaries[i]; !c.Until.IsZero() && slices.Contains(c.Releases, release) {
				soaks[c] = s.canarySoak(r, s.hosts[c.Host].In(r.ID).Wave, *c)
			}
		}
	}
	return soaks
}

// passCanary records that a canary has soaked with an update. That clears the claims of its peer
// group, and frees the group of a block, unless that was made for the group while the canary soaked.
func (s *State) passCanary(r *rollout.Rollout, c rollout.Canary, release packages.Release, at time.Time) {
	t := s.Updates.edit(release, at)
	if bad, ruled := s.Ruled(r, release); ruled && !s.OnRetry(r, release) && slices.Contains(bad.Ruling.Failed, c.Peers) {
		return
	}
	began := at.Add(-s.usualSoak(r, s.hosts[c.Host].In(r.ID).Wave, c))
	if !r.Limited {
		t.passGroup(c.Peers, began, at)
		s.fleetBlocks().spare(r, release, c.Peers, at)
	}
	if own := t.Own(r); own != nil {
		own.passGroup(c.Peers, began, at)
	}
	if bad, _ := s.ownBlock(r, release); bad.Ruling != nil {
		s.blockOn(r.Policy.Select, bad, func(blocks blockTable, _ Bad) { blocks.spare(r, release, c.Peers, at) })
	}
	p := t.editPass(r, c.Platform)
	if !slices.Contains(p.Peers, c.Peers) && len(p.Peers) < peers.MaxGroups {
		p.Peers = append(slices.Clip(p.Peers), c.Peers)
	}
	if r.Phase == rollout.PhaseComplete && !t.For(r).Disputed() {
		p.Complete = at
	}
}

// spare frees a group of the ruling on an update. The retry of a suspect lifts it once no failed group is left.
func (blocks blockTable) spare(r *rollout.Rollout, release packages.Release, g peers.Group, at time.Time) {
	bad := blocks.targets[UpdateKey(release)]
	if bad.Ruling == nil {
		return
	}
	bad.Ruling = bad.Ruling.Sparing(g)
	if len(bad.Ruling.Failed) > 0 || !bad.DueIn(r) {
		blocks.targets[UpdateKey(release)] = bad
		return
	}
	blocks.lift(release, at)
}

// noteRecurrence weakens a host's earlier evidence once the same symptom has come back without any update of those packages.
func (s *State) noteRecurrence(r *rollout.Rollout, h *Host, f rollout.Finding) {
	h.Rejected = slices.Clone(h.Rejected)
	for i := range h.Rejected {
		x := &h.Rejected[i]
		t := s.Updates.Of(x.Release)
		sameSymptom := f.Evidence.Symptom.Code != "" && x.Evidence.Symptom == f.Evidence.Symptom
		recurredWithoutIt := sameSymptom && !hasSource(f.Releases, x.Release.Source())
		if x.Rollout != r.ID || t == nil || !recurredWithoutIt {
			continue
		}
		for _, w := range []*Witness{t.witness(f.Host), t.Own(r).witness(f.Host)} {
			if w != nil && w.Late {
				w.Evidence.Persisted, x.Evidence.Persisted = true, true
			}
		}
		if _, ruled := s.Ruled(r, x.Release); ruled && x.Evidence.Persisted {
			s.queueRuling(r, x.Release, x.Local)
		}
	}
}

// SparesGroups reports whether any block binds only some peer groups.
func (s *State) SparesGroups() bool {
	spares := func(blocks map[string]Bad) bool {
		return slices.ContainsFunc(slices.Collect(maps.Values(blocks)), func(b Bad) bool { return !b.Ruling.BindsAll() })
	}
	return spares(s.BadTargets) || slices.ContainsFunc(s.localBlocks, func(scope LocalScope) bool { return spares(scope.Targets) })
}
