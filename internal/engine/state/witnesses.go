package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// verdictsVersion is the first record version in which a block needs proof.
const verdictsVersion = 9

// Witness is the evidence of one host against an update.
type Witness struct {
	Host     fleet.HostID     `json:"host"`
	Peers    peers.Group      `json:"peers,omitempty"`
	Evidence verdict.Evidence `json:"evidence"`
	// Seen is a time at or after which the host had the symptom with the update. Cured is when an undo first ended it.
	Seen  time.Time `json:"seen,omitzero"`
	Cured time.Time `json:"cured,omitzero"`
	// Late is set if the host was back in rotation when it failed, and After is for how long.
	Late  bool          `json:"late,omitempty"`
	After time.Duration `json:"after_ns,omitempty"`
}

// GroupRecord is the experience of one peer group with an update.
type GroupRecord struct {
	Peers   peers.Group `json:"peers,omitempty"`
	Healthy int         `json:"healthy,omitempty"`
	Claims  int         `json:"claims,omitempty"`
	// Ailing counts the hosts that had the symptom of the last claim too, and had yet to undo the update.
	Ailing int  `json:"ailing,omitempty"`
	Passed bool `json:"passed,omitempty"`
	// Since is when its first canary that passed began to soak. Young is set if another group
	// has failed so late that this one may yet do the same. It then needs another canary.
	Since time.Time `json:"since,omitzero"`
	Young bool      `json:"young,omitempty"`
}

const maxWitnesses = 8

// outlasting returns how long a host must run an update to be past a failure that took so long to show.
func outlasting(after time.Duration) time.Duration { return after + after/2 }

func (g GroupRecord) disputed() bool {
	return g.Claims > 0 && (g.Claims+g.Ailing)*claimWeight >= g.Healthy
}

func (g GroupRecord) confirmed() bool { return g.disputed() && g.Claims >= gate.RevertHosts }

// Group returns the record of a peer group. t may be nil.
func (t *TrackRecord) Group(g peers.Group) GroupRecord {
	for i := 0; t != nil && i < len(t.Groups); i++ {
		if t.Groups[i].Peers == g {
			return t.Groups[i]
		}
	}
	return GroupRecord{Peers: g}
}

// editGroup returns the record of a group that is about to change. That of one group too many is not kept.
func (t *TrackRecord) editGroup(g peers.Group) *GroupRecord {
	i := slices.IndexFunc(t.Groups, func(x GroupRecord) bool { return x.Peers == g })
	if i < 0 && len(t.Groups) >= 2*peers.MaxGroups {
		return &GroupRecord{}
	}
	if i < 0 {
		i, t.Groups = len(t.Groups), append(t.Groups, GroupRecord{Peers: g})
	}
	return &t.Groups[i]
}

func (t *TrackRecord) witness(id fleet.HostID) *Witness {
	for i := 0; t != nil && i < len(t.Witnesses); i++ {
		if t.Witnesses[i].Host == id {
			return &t.Witnesses[i]
		}
	}
	return nil
}

// addWitness records a finding, with the evidence of all tries of its host. A host has one claim, however often it fails.
func (t *TrackRecord) addWitness(f rollout.Finding, e verdict.Evidence, at time.Time) {
	now := Witness{Host: f.Host, Peers: f.Peers, Evidence: e, Seen: f.Seen, Late: f.Late, After: f.After}
	if f.Evidence.Cures > 0 {
		now.Cured = at
	}
	t.noteYoung(f.After, at)
	if old := t.witness(f.Host); old != nil {
		if now.Peers = old.Peers; e.Failures > f.Evidence.Failures {
			now.Cured = cmp.Or(old.Cured, now.Cured)
		}
		*old = now
		return
	}
	if !slices.Contains(t.Claimants, f.Host) { // otherwise it has claimed under an earlier release of afloat
		t.addClaim(f)
	}
	t.Witnesses = append(t.Witnesses[max(0, len(t.Witnesses)-maxWitnesses+1):], now)
	g := t.editGroup(f.Peers)
	g.Claims, g.Ailing = g.Claims+1, f.Ailing
}

// noteYoung marks the groups that have passed, but have not outlasted a failure that took so long to show.
func (t *TrackRecord) noteYoung(after time.Duration, now time.Time) {
	for i := range t.Groups {
		g := &t.Groups[i]
		if g.Passed && now.Sub(g.Since) < outlasting(after) {
			g.Young = true
		}
	}
}

// dropWitness takes back the claim of one host.
func (t *TrackRecord) dropWitness(id fleet.HostID) {
	if w := t.witness(id); w != nil {
		g := t.editGroup(w.Peers)
		g.Claims = max(0, g.Claims-1)
		t.Witnesses = without(t.Witnesses, func(w Witness) bool { return w.Host == id })
	}
}

// passGroup records that a canary of a group has passed. That clears the group's claims, and those that have no group.
func (t *TrackRecord) passGroup(g peers.Group, began, at time.Time) {
	own := t.editGroup(g)
	own.Claims, own.Ailing, own.Passed, own.Young, own.Since = 0, 0, true, false, cmp.Or(own.Since, began)
	symptom := t.Symptom
	t.clearClaims()
	t.Witnesses = without(t.Witnesses, func(w Witness) bool { return w.Peers == g })
	for _, w := range t.Witnesses {
		t.noteYoung(w.After, at)
	}
	for _, other := range t.Groups {
		t.Claims += other.Claims
	}
	for _, w := range t.Witnesses[:min(len(t.Witnesses), maxClaimants)] {
		t.Claimants, t.Symptom = append(t.Claimants, w.Host), symptom
	}
}

// Shows reports whether a host has failed with the update in the same way. t may be nil.
func (t *TrackRecord) Shows(symptom verdict.Symptom) bool {
	return t != nil && slices.ContainsFunc(t.Witnesses, func(w Witness) bool { return !w.Evidence.Persisted && w.Evidence.Symptom.Same(symptom) })
}

// repeats reports whether an undo has cured a host of a group of the failure of a service that some evidence proves.
func (t *TrackRecord) repeats(g peers.Group, proof verdict.Evidence) bool {
	return proof.Verdict() == verdict.AtFault && proof.Symptom.Unit != "" && slices.ContainsFunc(t.Witnesses, func(w Witness) bool {
		return w.Peers == g && w.Evidence.Cures > 0 && w.Evidence.Symptom.Same(proof.Symptom)
	})
}

// recurred reports whether a symptom has come back on a host that an undo had cured. t may be nil.
func (t *TrackRecord) recurred() bool {
	return t != nil && slices.ContainsFunc(t.Witnesses, func(w Witness) bool { return w.Evidence.Persisted && !w.Cured.IsZero() })
}

// Ruling returns what the witnesses show, and whom that binds. t may be nil.
func (t *TrackRecord) Ruling() *verdict.Ruling {
	x := &verdict.Ruling{Evidence: verdict.Evidence{Failures: 1}}
	if t == nil {
		return x
	}
	if first, second, proven := t.proof(); proven {
		x.Evidence, x.Late = first.Evidence.Once().Then(second.Evidence.Once()), first.Late || second.Late
		if x.Evidence.Verdict() != verdict.AtFault {
			x.Evidence = second.Evidence
		}
	} else if n := len(t.Witnesses); n > 0 {
		x.Evidence, x.Lone = t.Witnesses[n-1].Evidence, t.Claims == 1
		if !x.Lone {
			x.Evidence = x.Evidence.Once()
		}
	}
	for _, g := range t.Groups {
		if g.Claims > 0 {
			x.Failed = append(x.Failed, g.Peers)
		} else if g.Passed {
			x.Spared = append(x.Spared, g.Peers)
		}
	}
	x.Narrow = len(x.Failed) > 0 && !t.Disputed()
	return x
}

// proof returns two hosts that show the update to be at fault. The second must have failed after the
// first was cured: hosts that fail and recover together may only have shared an outage.
func (t *TrackRecord) proof() (first, second Witness, found bool) {
	for _, a := range t.Witnesses {
		for _, b := range t.Witnesses {
			again := !a.Cured.IsZero() && !b.Seen.Before(a.Cured) && a.Evidence.Once().Then(b.Evidence.Once()).Verdict() == verdict.AtFault
			each := a.Evidence.Verdict() == verdict.AtFault && b.Evidence.Verdict() == verdict.AtFault
			if a.Host != b.Host && (again || each) {
				return a, b, true
			}
		}
	}
	return first, second, false
}

// With returns a copy of the record with the claims of another shard. Shards test a disputed update one after the other.
func (t TrackRecord) With(shard string, claims int, failed []peers.Group, e verdict.Evidence, now time.Time) *TrackRecord {
	t.Claims, t.Groups = t.Claims+claims, slices.Clone(t.Groups)
	for _, g := range failed {
		t.editGroup(g).Claims++
	}
	w := Witness{Host: fleet.HostID("shard " + shard), Evidence: e.Once(), Seen: now}
	if e.Cures > 0 {
		w.Cured = now
	}
	t.Witnesses = append(slices.Clip(t.Witnesses), w)
	return &t
}

// FailedOthers reports whether hosts without the update have recovered when a witness undid it. t may be nil.
func (t *TrackRecord) FailedOthers() bool {
	return t != nil && slices.ContainsFunc(t.Witnesses, func(w Witness) bool { return w.Evidence.Shared && w.Evidence.Cures > 0 })
}
