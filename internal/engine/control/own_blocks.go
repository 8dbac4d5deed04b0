package control

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// ingestOwnBlocks follows the updates that a host has blocked by itself, and reports whether there is news. Such a
// block counts as a failure in a rollout that selects the host and has the update, so it binds no more than that could.
func (t *turn) ingestOwnBlocks(seen *inventory.HostStatus, h *state.Host) bool {
	if len(seen.Report.Updates.LeftOut) == 0 && (h == nil || len(h.Rejected) == 0) {
		return false
	}
	l := t.Inventory.Updates.List(seen.Report.Updates.Digest)
	if l == nil || seen.Restored {
		return false
	}
	for i := 0; h != nil && i < len(h.Rejected); i++ {
		no := &h.Rejected[i]
		if no.Own && !slices.ContainsFunc(l.Updates, func(u packages.Update) bool { return u.Held && u.Release() == no.Release }) {
			t.event(state.UpdateEvent{Kind: state.OwnBlockEnded, Host: seen.ID, Release: no.Release})
			return true
		}
	}
	for _, b := range eligible.OwnBlocks(l, seen.Report.Updates.LeftOut) {
		if b.Proven() && !seen.Observes() && t.countOwnBlock(seen, h, l.Platform, b) {
			return true
		}
	}
	return false
}

// countOwnBlock records a host's own block as a failure in the first rollout to which it is news, and reports whether there is one.
func (t *turn) countOwnBlock(seen *inventory.HostStatus, h *state.Host, on packages.Platform, b eligible.OwnBlock) bool {
	for _, r := range t.State.Active() {
		if addsNothing(r, h.Rejection(b.Release)) || !wouldOffer(r, seen, b.Release) {
			continue
		}
		e := cmp.Or(b.Evidence, verdict.Evidence{Failures: 1, Cures: 1, Isolated: true})
		o := &state.Outcome{Findings: []rollout.Finding{{Releases: []packages.Release{b.Release}, Code: b.Code, Detail: b.Detail, Evidence: e, Peers: seen.Peers, Seen: t.Now}}}
		t.addClaims(r, on, o)
		t.event(state.UpdateEvent{Kind: state.OwnBlock, Rollout: r.ID, Host: seen.ID, Release: b.Release, Reason: b.Detail, Outcome: o})
		return true
	}
	return false
}

// addsNothing reports whether a host's recorded failure with an update binds as many hosts as one in r would. no may be nil.
func addsNothing(r *rollout.Rollout, no *state.Rejection) bool {
	if no == nil {
		return false
	}
	wouldBeLocalToo := r.Limited || no.Evidence.Symptom.Code == verdict.PolicyCheck
	return !no.Local || wouldBeLocalToo
}

// wouldOffer reports whether a rollout is still in its waves, selects a host, and has an update.
func wouldOffer(r *rollout.Rollout, seen *inventory.HostStatus, release packages.Release) bool {
	installsUpdates := len(r.Sets) > 0 && !r.PastItsWaves()
	return installsUpdates && r.Policy.Select.Matches(seen.Labels) && slices.Contains(r.Releases(), release)
}
