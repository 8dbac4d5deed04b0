package control

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// A symptom in rotation may be an update's fault, or one that all hosts share. An inquiry finds out, for one peer group:
//
//  1. A few peers without the updates run the same checks.
//  2. If they pass, one failed host undoes its updates. If they fail too, or there are none, that waits for outageWait.
//  3. The undo's result is the host's evidence. The next failed host follows only after the others had time to recover.
//  4. If the undo did not help, one changed host of each other group undoes its updates too, because it may serve this one.

const (
	// maxControls is how many peers an inquiry asks.
	maxControls = 3
	// askTime is how long a host takes to run new checks. Until then, its result may be that of others.
	askTime = 15 * time.Second
	// recoveryTime is how long the hosts of one outage may take to report its end.
	recoveryTime = 2 * time.Minute
	// outageWait is how long a symptom that hosts may share lasts before an undo tests it.
	outageWait = 10 * time.Minute
)

// scaled shortens one of those times for a policy whose watch period is only minutes.
func scaled(r *rollout.Rollout, d time.Duration) time.Duration {
	const full = 4 * outageWait
	return time.Duration(float64(d) * min(1, float64(r.Watch())/float64(full)))
}

// reached reports whether a time has come. The zero time means never.
func (t *turn) reached(due time.Time) bool { return !due.IsZero() && !t.Now.Before(due) }

// answer is the result of the checks on an inquiry's controls.
type answer int

const (
	unanswered answer = iota
	noControls
	controlsPass
	controlsFail
)

// answerTo returns the majority result of the controls that can be compared with. A tie counts as a pass.
func (t *turn) answerTo(r *rollout.Rollout, q *rollout.Inquiry) answer {
	hosts := t.controlsByHealth(r, q)
	asked := state.Later(q.Since, q.Unhelped)
	switch passing, failing := len(hosts[wire.HealthPassing]), len(hosts[wire.HealthFailing]); {
	case len(q.Controls) > 0 && t.Now.Before(q.Since.Add(scaled(r, askTime))):
		return unanswered
	case len(hosts[wire.HealthUnchecked]) > 0 && t.Now.Before(asked.Add(scaled(r, recoveryTime))):
		return unanswered
	case passing+failing == 0:
		return noControls
	case failing > passing:
		return controlsFail
	}
	return controlsPass
}

// controlsByHealth returns the controls of an inquiry that can be compared with.
func (t *turn) controlsByHealth(r *rollout.Rollout, q *rollout.Inquiry) map[wire.Health][]fleet.HostID {
	hosts := map[wire.Health][]fleet.HostID{}
	for _, id := range q.Controls {
		seen := t.Inventory.Host(id)
		if t.isServing(r, seen) && !t.failsOtherwise(id, q) {
			hosts[seen.Report.Health] = append(hosts[seen.Report.Health], id)
		}
	}
	return hosts
}

// isServing reports whether a host is online and not in the middle of an order, so that its health is current. seen may be nil.
func (t *turn) isServing(r *rollout.Rollout, seen *inventory.HostStatus) bool {
	return seen != nil && !inventory.Quiet(r, seen, t.Now) && !t.Index.Hosts[seen.Place-1].Acting
}

// failsOtherwise reports whether a control has lost another service than the one in question. Its checks then fail for that.
func (t *turn) failsOtherwise(id fleet.HostID, q *rollout.Inquiry) bool {
	h := t.State.Decided(id)
	if h == nil || h.Trouble == nil || h.Trouble.Tested() {
		return false
	}
	return h.Trouble.Suspects != "" && h.Trouble.Symptom.Unit != "" && h.Trouble.Symptom.Unit != q.Unit
}

// uncompared reports whether an undo has to wait because no peer can tell an outage from a fault. That is of no
// use if the symptom cannot end by itself, or if it is that of a service which no other selected host runs.
func (t *turn) uncompared(r *rollout.Rollout, q *rollout.Inquiry, x reporter) bool {
	mayHitPeers := !x.Final && !q.Lone
	mayBeShared := x.Symptom.Code.OfCheck() || mayHitPeers
	return mayBeShared && t.answerTo(r, q) == noControls
}

func inquires(s *state.State) bool {
	return len(s.Troubled()) > 0 || anyRollout(s, func(r *rollout.Rollout) bool { return len(r.Inquiries) > 0 || slices.ContainsFunc(r.Canaries, soaks) })
}

// inquire takes the next step for each rollout with a lasting symptom.
func (t *turn) inquire() {
	if !inquires(t.State) {
		return
	}
	for r := range t.faults.Each(t.State.Rollouts()) {
		all := t.troublesOf(r)
		if len(all.standing)+len(all.tested)+len(all.queued)+len(all.outside)+len(r.Inquiries)+len(r.Canaries) == 0 {
			continue
		}
		before := len(t.rec.Updates)
		for _, step := range []func(*rollout.Rollout, *troubles){t.widenUndos, t.followControls, t.judgeUndo, t.dropNeedlessTests, t.openInquiry, t.followClients, t.tryUndos, t.tryForOthers, t.askClients, t.closeInquiries, t.outlastStops} {
			if step(r, all); len(t.rec.Updates) > before {
				break
			}
		}
		if slices.ContainsFunc(t.rec.Updates[before:], func(e state.UpdateEvent) bool { return e.Kind == state.UndoTried }) {
			return // the other rollouts must know of that test
		}
	}
}

func (t *turn) setInquiry(r *rollout.Rollout, q rollout.Inquiry) {
	t.event(state.UpdateEvent{Kind: state.InquirySet, Rollout: r.ID, Inquiry: &q})
}

// followControls records when the controls begin to fail, and when that ends.
func (t *turn) followControls(r *rollout.Rollout, _ *troubles) {
	for _, q := range r.Inquiries {
		a := t.answerTo(r, &q)
		failing := a == controlsFail
		if a == unanswered || failing == q.Shared {
			continue
		}
		q.Shared = failing
		if failing {
			q.Failed = t.Now
		} else {
			q.Recovered = t.Now
		}
		t.setInquiry(r, q)
	}
}

// openInquiry opens an inquiry for a group that has a symptom and no inquiry yet. It reads the hosts until it has enough controls.
func (t *turn) openInquiry(r *rollout.Rollout, all *troubles) {
	at := slices.IndexFunc(all.standing, func(x reporter) bool { return r.InquiryOf(x.Peers) == nil })
	if at < 0 || len(r.Inquiries) >= peers.MaxGroups {
		return
	}
	x := all.standing[at]
	q, suspects, unit := rollout.Inquiry{Peers: x.Peers, Since: t.Now, Lone: true}, x.Releases(r), x.Symptom.Unit
	checkable := unit != "" && wire.HealthChecks{{Kind: wire.UnitCheck, Target: unit}}.Validate() == nil
	var others []fleet.HostID
	for _, peer := range t.Index.All() {
		if len(q.Controls) >= maxControls {
			break
		}
		if peer.Status == x.seen || !t.isPeer(r, peer, x) {
			continue
		}
		q.Lone = false
		if !t.isControl(r, peer, suspects) {
			continue
		}
		// One that cannot check the failed service would pass in any case.
		runs := x.Peers.Runs(unit) || slices.ContainsFunc(peer.Status.Report.Services.List(), func(s restart.Service) bool { return s.Unit == unit })
		checks := runs && peer.Status.Report.PolicyChecks == wire.ChecksOn
		switch {
		case checks || !checkable:
			q.Controls = append(q.Controls, peer.Status.ID)
		case len(others) < maxControls:
			others = append(others, peer.Status.ID)
		}
	}
	if len(q.Controls) == 0 {
		q.Controls = others
	} else if checkable {
		q.Unit = unit
	}
	t.setInquiry(r, q)
}

// isPeer reports whether a rollout selects a host of a reporter's group. One whose service has died of the same cause no longer reports that service.
func (t *turn) isPeer(r *rollout.Rollout, peer *index.Host, x reporter) bool {
	if peer.Status.Peers == x.Peers {
		return selects(r, peer)
	}
	lostSameService := x.Peers.Runs(x.Symptom.Unit) && peer.Status.Peers == x.Peers.Without(x.Symptom.Unit)
	return lostSameService && selects(r, peer)
}

// canVouch reports whether a host can run a rollout's checks, and is not known to have failed before.
func (t *turn) canVouch(r *rollout.Rollout, x *index.Host) bool {
	seen, h := x.Status, x.Decided
	runsPolicyChecks := len(r.Policy.Checks) == 0 || seen.Report.PolicyChecks == wire.ChecksOn
	canCheck := seen.Report.Health != "" && runsPolicyChecks && !seen.Observes()
	failedBefore := h != nil && (h.Aside != nil || h.FailedChecks.Of(r.Policy) != nil)
	return canCheck && !failedBefore && !x.Away(inventory.Quiet(r, seen, t.Now))
}

// isControl reports whether a host can vouch, and has none of some updates.
func (t *turn) isControl(r *rollout.Rollout, x *index.Host, suspects []packages.Release) bool {
	if !t.canVouch(r, x) {
		return false
	}
	if install := x.Decided.InstallOf(r.ID); install != nil {
		has := install.Pick.In(r.AllSets()).Releases()
		if slices.ContainsFunc(suspects, func(release packages.Release) bool { return slices.Contains(has, release) }) {
			return false
		}
	}
	return eligible.Lacks(t.Inventory.Updates.List(x.Status.Report.Updates.Digest), suspects...)
}

// closeInquiries ends those that have no question left. One whose undo did not help lasts while hosts
// fail, so that its group has no second undo for the same outage.
func (t *turn) closeInquiries(r *rollout.Rollout, all *troubles) {
	outage := len(all.tested) > 0 || t.othersFail(r)
	for _, q := range r.Inquiries {
		remembered := outage && t.Now.Before(q.Unhelped.Add(r.Watch()))
		hasSymptom := hasGroup(all.standing, q.Peers) || hasGroup(all.tested, q.Peers)
		if q.Server == "" && !remembered && !hasSymptom {
			t.event(state.UpdateEvent{Kind: state.InquiryClosed, Rollout: r.ID, Inquiry: &q})
		}
	}
}

// dueInquiries calls at with each time at which an inquiry can advance without a new report.
func dueInquiries(m *index.Moment, at func(time.Time)) {
	if !inquires(m.State) {
		return
	}
	t := &turn{Moment: m}
	for _, r := range m.State.Rollouts() {
		all := t.troublesOf(r)
		for _, q := range r.Inquiries {
			at(q.Since.Add(scaled(r, askTime)))
			at(state.Later(q.Since, q.Unhelped).Add(scaled(r, recoveryTime)))
			at(q.Unhelped.Add(r.Watch()))
			at(t.clientsUndoDue(r, q, all))
		}
		for _, x := range slices.Concat(all.outside, all.unrecorded) {
			at(holdEnds(r, x.Trouble))
		}
		for _, x := range all.tested {
			at(judgedAt(r, x))
			at(x.Test.Ordered.Add(scaled(r, recoveryTime)))
		}
		second := secondReport(all)
		for _, x := range all.standing {
			if q := r.InquiryOf(x.Peers); q != nil {
				due, _ := t.undoDue(r, q, x, second)
				at(due)
				at(x.Since.Add(scaled(r, askTime)))
			}
		}
	}
}
