package control

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// judgedAt returns when an undo that has ended shows its result. Where it may have helped other hosts, or
// only a check can tell whether it helped, they need time to report.
func judgedAt(r *rollout.Rollout, x reporter) time.Time {
	e := x.Test.Evidence
	awaitsOwnChecks := x.Final && x.seen.Report.Health == wire.HealthUnchecked
	switch {
	case e.Cures <= 0:
		return x.Test.Ended
	case x.Test.ForOthers: // its clients need two looks each, after they have reconnected
		return x.Test.Ended.Add(scaled(r, 3*recoveryTime))
	case !e.Passed && (e.Shared || awaitsOwnChecks):
		return x.Test.Ended.Add(scaled(r, recoveryTime))
	}
	return x.Test.Ended
}

// judgeUndo records the evidence of one undo. The next turn knows what follows from it.
func (t *turn) judgeUndo(r *rollout.Rollout, all *troubles) {
	at := slices.IndexFunc(all.tested, func(x reporter) bool { return !x.Test.Ended.IsZero() && !t.Now.Before(judgedAt(r, x)) })
	if at < 0 {
		return
	}
	x := all.tested[at]
	e, o := t.evidenceOf(r, x, all), &state.Outcome{}
	if e.Verdict() != verdict.NotInvolved {
		f := rollout.Finding{Releases: x.Releases(r), Code: reason.PackageSuspected, Detail: x.Detail, UnitLog: x.Test.UnitLog,
			Evidence: e, Peers: x.Peers, Seen: x.Since, Late: true, After: x.After}
		if e.Isolated {
			f.Code = reason.PackageUnhealthy
		}
		for _, other := range all.standing {
			if other.Peers == x.Peers && other.Symptom.Same(x.Symptom) {
				f.Ailing++
			}
		}
		o.Findings = []rollout.Finding{f}
		t.addClaims(r, x.Suspects.In(r.AllSets()).Platform, o)
	} else if q := r.InquiryOf(x.Peers); q != nil && !e.Passed && !x.Test.ForOthers {
		q := *q
		q.Unhelped, q.Symptom = t.Now, x.Symptom
		if len(q.Controls) == 0 && e.Persisted { // it is the first without the updates
			failed := t.failedFirst(r, x)
			q.Controls, q.Shared = append(failed, x.seen.ID), len(failed) > 0
		}
		t.setInquiry(r, q)
	}
	t.event(state.UpdateEvent{Kind: state.UndoJudged, Rollout: r.ID, Host: x.seen.ID, Reason: state.FirstLine(x.Detail) + "; " + e.Summary(0), Outcome: o})
}

// evidenceOf completes the evidence of an undo with what the other hosts show now.
func (t *turn) evidenceOf(r *rollout.Rollout, x reporter, all *troubles) verdict.Evidence {
	e, q := x.Test.Evidence, r.InquiryOf(x.Peers)
	controlsFail := q != nil && q.Shared
	switch {
	case e.Passed:
	case x.Test.ForOthers:
		if t.othersFail(r) && !t.allButOneRecovered(r, x, all) {
			e.Cures = 0
		}
	case x.Final && x.seen.Report.Health == wire.HealthFailing:
		e.Cures, e.Persisted = 0, true
	case controlsFail && e.Cures > 0 && len(t.controlsByHealth(r, q)[wire.HealthFailing]) == 1:
		// One host may be ill, or lie. It rules out a proof, but does not outweigh the cure.
		e.Shared, e.Isolated = false, false
		return e
	case controlsFail: // a restart may have helped this host, but hosts fail without the updates
		e.Cures = 0
	}
	othersFail := slices.ContainsFunc(all.standing, func(o reporter) bool { return e.Symptom.Code.OfCheck() || o.Symptom.Same(x.Symptom) })
	persistsOnOthersToo := e.Persisted && (othersFail || len(t.failedFirst(r, x)) > 0)
	e.Shared = e.Shared || controlsFail || persistsOnOthersToo
	e.Isolated = e.Isolated && (!e.Shared || x.Test.ForOthers) // an outage may have ended by itself during the undo
	return e
}

// allButOneRecovered reports whether a group has recovered since an undo for others was ordered, and only one host still fails.
func (t *turn) allButOneRecovered(r *rollout.Rollout, x reporter, all *troubles) bool {
	failing, recovered := map[fleet.HostID]bool{}, false
	for _, other := range all.standing {
		failing[other.seen.ID] = true
	}
	for _, q := range r.Inquiries {
		if !q.Shared {
			recovered = recovered || q.Recovered.After(x.Test.Ordered)
			continue
		}
		for _, id := range t.controlsByHealth(r, &q)[wire.HealthFailing] {
			failing[id] = true
		}
	}
	return recovered && len(failing) == 1
}

// failedFirst returns a few peers of a reporter that have failed the rollout's checks before their own change. They
// may have been ill for long, so they are controls only once the reporter fails those checks without its updates too.
func (t *turn) failedFirst(r *rollout.Rollout, x reporter) (failed []fleet.HostID) {
	for _, peer := range t.Index.All() {
		if len(failed) >= maxControls-1 || !x.Symptom.Code.OfCheck() {
			break
		}
		if peer.Decided == nil || peer.Status == x.seen {
			continue
		}
		if f := peer.Decided.FailedChecks.Of(r.Policy); f != nil && f.Rollout == r.ID && t.isPeer(r, peer, x) {
			failed = append(failed, peer.Status.ID)
		}
	}
	return failed
}
