package control

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// tryUndos queues the hosts whose undo is due: one of each group, and all whose symptom is explained already.
func (t *turn) tryUndos(r *rollout.Rollout, all *troubles) {
	testing, second := map[peers.Group]bool{}, secondReport(all)
	for _, x := range all.tested {
		testing[x.Peers] = testing[x.Peers] || !x.Test.Evidence.Passed
	}
	for _, x := range all.standing {
		q := r.InquiryOf(x.Peers)
		if q == nil || x.seen.Unheard || t.full() {
			continue
		}
		due, explained := t.undoDue(r, q, x, second)
		passed := t.passedByItself(r, q, x)
		hasItsTurn := explained || !testing[x.Peers]
		ready := t.reached(due) && hasItsTurn && !t.awaitsUndoForOthers(x)
		if !passed && !ready {
			continue
		}
		if partial, able := t.howToUndo(r, x); able {
			testing[x.Peers] = testing[x.Peers] || !passed
			t.tryUndo(r, x.seen, *x.Trouble, state.UndoTest{Evidence: verdict.Evidence{Passed: passed, Shared: q.Shared}, Partial: partial})
		}
	}
}

// awaitsUndoForOthers reports whether a failing check may end through another host's undo, which its own would be mistaken for.
func (t *turn) awaitsUndoForOthers(x reporter) bool {
	return x.Symptom.Code.OfCheck() && t.testUnderWay(true)
}

// widenUndos has a host with a dead service undo its suspects together with another undo that it is about to
// begin, or before that of another rollout. Otherwise that undo would fail its health checks, and leave the host drained.
func (t *turn) widenUndos(r *rollout.Rollout, all *troubles) {
	elsewhere := slices.DeleteFunc(slices.Clone(all.standing), func(x reporter) bool { return !x.Isolated || !t.revertsElsewhere(r, x.seen.ID) })
	for _, x := range slices.Concat(all.queued, elsewhere) {
		h := t.State.Decided(x.seen.ID)
		stays := func(release packages.Release) bool { return !r.Undoing[x.seen.ID] && !h.Withdraws(r, release) }
		if !hasDeadService(x.Trouble) || !slices.ContainsFunc(x.Releases(r), stays) || t.full() {
			continue
		}
		if _, able := t.howToUndo(r, x); able {
			t.tryUndo(r, x.seen, *x.Trouble, state.UndoTest{Partial: true})
		}
	}
}

// hasDeadService reports whether an agent that still watches its updates has seen a service fail. Unlike a failing
// check, that needs no controls before an undo can test it.
func hasDeadService(x *state.Trouble) bool { return !x.Final && !x.Symptom.Code.OfCheck() }

// revertsElsewhere reports whether another rollout than r is about to take a host back.
func (t *turn) revertsElsewhere(r *rollout.Rollout, id fleet.HostID) bool {
	h := t.State.Decided(id)
	for p := range h.Places() {
		by := t.State.Rollout(p.Rollout)
		if by == nil || by == r {
			continue
		}
		if t.toRevert(by, t.Inventory.Host(id), h) != nil && !t.givesWay(by, h) {
			return true
		}
	}
	return false
}

// howToUndo reports whether a host can undo its suspects, and whether it must keep the rollout's other updates.
func (t *turn) howToUndo(r *rollout.Rollout, x reporter) (partial, able bool) {
	h := t.State.Decided(x.seen.ID)
	if state.NewConflicts(t.State, r, nil).Of(h).Later == "" {
		return false, true
	}
	return true, !x.Final && state.NewConflicts(t.State, r, x.Releases(r)).Of(h).Later == ""
}

// secondReport returns since when two hosts have had a symptom, or the zero time.
func secondReport(all *troubles) time.Time {
	var first, second time.Time
	for _, x := range slices.Concat(all.standing, all.tested, all.awaitingTest()) {
		switch {
		case first.IsZero() || x.Since.Before(first):
			first, second = x.Since, first
		case second.IsZero() || x.Since.Before(second):
			second = x.Since
		}
	}
	return second
}

// passedByItself reports whether a released agent passes the checks again that have failed its order. It has
// to undo the order all the same. If that recurs, it counts only at the end of an outage.
func (t *turn) passedByItself(r *rollout.Rollout, q *rollout.Inquiry, x reporter) bool {
	recurs := r.Recovered[x.seen.ID] && q.Recovered.IsZero()
	healthy := x.seen.Report.Health == wire.HealthPassing && !t.Now.Before(x.Since.Add(scaled(r, askTime)))
	checksFailedOrder := x.Final && x.Symptom.Code.OfCheck()
	return checksFailedOrder && healthy && !recurs
}

// undoDue returns when a host's undo is due as things are, or the zero time. explained is set if other hosts' undos have ended the same symptom.
func (t *turn) undoDue(r *rollout.Rollout, q *rollout.Inquiry, x reporter, second time.Time) (due time.Time, explained bool) {
	recovery, suspects := scaled(r, recoveryTime), x.Releases(r)
	since := t.warranted(r, x, suspects, second)
	due = state.Later(r.Cured.Add(recovery), q.Recovered.Add(recovery))
	for _, release := range suspects {
		bad, ruled := t.State.Ruled(r, release)
		blockedHere := ruled && !bad.DueIn(r) && bad.Ruling.Binds(x.Peers)
		if blockedHere && !q.Shared && curedSame(bad.Ruling.Evidence, x.Symptom) {
			return state.Later(bad.At, q.Recovered).Add(recovery), true
		}
	}
	switch {
	case since.IsZero() || t.answerTo(r, q) == unanswered:
		return time.Time{}, false
	case t.outlastsUndo(r, q, x): // one undo has shown enough for this outage
		return q.Unhelped.Add(r.Watch()), false
	case q.Shared || t.uncompared(r, q, x):
		since = since.Add(scaled(r, outageWait))
	case x.Symptom.Code.OfCheck():
		since = since.Add(recovery)
	}
	return state.Later(due, since), false
}

// curedSame reports whether some evidence shows that an undo has ended a symptom.
func curedSame(e verdict.Evidence, symptom verdict.Symptom) bool {
	return e.Cures > 0 && e.Symptom.Same(symptom)
}

// outlastsUndo reports whether a symptom has lasted since before an undo that did not end it, on its host or on a peer.
func (t *turn) outlastsUndo(r *rollout.Rollout, q *rollout.Inquiry, x reporter) bool {
	lasts := func(o reporter) bool {
		return o.Peers == x.Peers && o.Symptom.Same(x.Symptom) && !q.Unhelped.Before(o.Since)
	}
	if q.Unhelped.IsZero() {
		return false
	}
	return lasts(x) || slices.ContainsFunc(t.troublesOf(r).standing, lasts)
}

// warranted returns since when a trouble calls for an undo, or the zero time. After its own soak, one host only reports,
// unless it is down or the only one with the update. It holds an unfinished rollout for no longer than the watch period.
func (t *turn) warranted(r *rollout.Rollout, x reporter, suspects []packages.Release, second time.Time) time.Time {
	aloneOrAgain := slices.ContainsFunc(suspects, func(release packages.Release) bool {
		record := t.State.Updates.Of(release)
		return record.Runners(r) <= 1 || t.shownBefore(r, x.seen.ID, x.Symptom, release)
	})
	if second.IsZero() {
		second = t.reportElsewhere(r, suspects)
	}
	outOfService := x.seen.Report.Down.Symptom != "" // an undo costs no capacity
	switch {
	case x.Early || x.Final || aloneOrAgain || outOfService:
		return x.Since
	case !second.IsZero():
		return state.Later(x.Since, second)
	case r.Cured.After(x.Since): // the other host has undone its updates already
		return x.Since
	case !r.PastItsWaves():
		return x.Since.Add(r.Watch())
	}
	return time.Time{}
}

// reportElsewhere returns since when a host of another rollout has suspected one of some updates, or the zero time.
func (t *turn) reportElsewhere(r *rollout.Rollout, suspects []packages.Release) time.Time {
	for _, other := range t.State.Rollouts() {
		for _, x := range t.troublesOf(other).standing {
			if other != r && slices.ContainsFunc(x.Releases(other), func(release packages.Release) bool { return slices.Contains(suspects, release) }) {
				return x.Since
			}
		}
	}
	return time.Time{}
}

func (t *turn) tryUndo(r *rollout.Rollout, seen *inventory.HostStatus, x state.Trouble, test state.UndoTest) {
	test.Ordered, test.Evidence.Symptom, test.Evidence.Isolated = t.Now, x.Symptom, x.Isolated
	if !test.ForOthers || clientsFailed(r, seen.ID) { // a host that is picked because of an outage has not been seen to cause it
		test.Evidence.Failures = 1
	}
	if result := seen.Report.UpdateResult; x.Final && result != nil {
		test.UnitLog = result.UnitLog
	}
	for _, y := range seen.Report.Troubles {
		if y.Symptom.Same(x.Symptom) {
			test.UnitLog = cmp.Or(test.UnitLog, y.UnitLog)
		}
	}
	x.Test = test
	t.event(state.UpdateEvent{Kind: state.UndoTried, Rollout: r.ID, Host: seen.ID, Trouble: &x})
}

// tryForOthers has one changed host of another group undo its updates, if a symptom has outlasted the undo in its own group.
func (t *turn) tryForOthers(r *rollout.Rollout, all *troubles) {
	at := slices.IndexFunc(r.Inquiries, func(q rollout.Inquiry) bool { return awaitsSweep(q, all) })
	untested := func(x reporter) bool {
		q := r.InquiryOf(x.Peers)
		return q != nil && q.Unhelped.IsZero()
	}
	if at < 0 || undoUnderWay(r, all) {
		return
	}
	ownUndosGoFirst := t.testUnderWay(false) || slices.ContainsFunc(all.standing, untested)
	if ownUndosGoFirst {
		return
	}
	q, conflicts := r.Inquiries[at], state.NewConflicts(t.State, r, nil)
	for _, x := range t.Index.All() {
		if len(r.Inquiries) >= peers.MaxGroups {
			break
		}
		install, place := x.Decided.InstallOf(r.ID), x.Decided.In(r.ID)
		changedShortlyBefore := !place.Since.After(q.Since) && q.Since.Before(place.Since.Add(r.Watch()))
		inUntestedGroup := install != nil && r.InquiryOf(install.Peers) == nil
		if !changedShortlyBefore || !inUntestedGroup {
			continue
		}
		ordered := t.undoForOthers(r, x.Status, q.Peers, q.Symptom, conflicts)
		if ordered {
			return
		}
	}
	q.Swept = true
	t.setInquiry(r, q)
}

// dropNeedlessTests calls off the undos for others that have not begun when those have recovered.
func (t *turn) dropNeedlessTests(r *rollout.Rollout, all *troubles) {
	for _, x := range all.tested {
		if _, queued := r.Undoing[x.seen.ID]; queued && x.Test.ForOthers && !t.othersFail(r) {
			t.event(state.UpdateEvent{Kind: state.TroubleEnded, Rollout: r.ID, Host: x.seen.ID})
		}
	}
}

// awaitsSweep reports whether a group still fails after an undo that did not help, and the other groups have yet to try theirs.
func awaitsSweep(q rollout.Inquiry, all *troubles) bool {
	if q.Unhelped.IsZero() || q.Swept {
		return false
	}
	changedHostsStillFail := q.Recovered.Before(q.Unhelped) && hasGroup(all.standing, q.Peers)
	return q.Shared || changedHostsStillFail
}
