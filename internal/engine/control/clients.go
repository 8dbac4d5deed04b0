package control

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// A bad update of a database or a name server may fail only its clients, which need not have an update of
// their own. So a few hosts of other peer groups run the checks while the canary of such a service soaks.

// maxClientGroups is how many groups are asked for one canary.
const maxClientGroups = 4

// soaks reports whether a canary is in rotation with its updates.
func soaks(c rollout.Canary) bool { return !c.Until.IsZero() && c.Interrupted.IsZero() }

// askClients opens the inquiries of a canary that may serve other hosts.
func (t *turn) askClients(r *rollout.Rollout, _ *troubles) {
	for _, c := range r.Canaries {
		asked := slices.ContainsFunc(r.Inquiries, func(q rollout.Inquiry) bool { return q.Server == c.Host })
		mayAsk := !asked && len(r.Inquiries) < peers.MaxGroups/2 // the other half is for groups that have a symptom
		if !mayAsk || !soaks(c) || !t.mayServe(r, c) {
			continue
		}
		for _, q := range t.clientsOf(r, c) {
			t.setInquiry(r, q)
		}
		return
	}
}

// mayServe reports whether a canary has a data store, tests an update of a service that others can reach, or has failed others before.
func (t *turn) mayServe(r *rollout.Rollout, c rollout.Canary) bool {
	return slices.ContainsFunc(c.Peers.Services(), packages.DataStore) || t.failedOthers(r, c) || len(t.ofItsServices(r, c.Host, c.Releases)) > 0
}

// failedOthers reports whether other hosts have recovered when a host undid one of a canary's updates.
func (t *turn) failedOthers(r *rollout.Rollout, c rollout.Canary) bool {
	return slices.ContainsFunc(c.Releases, func(release packages.Release) bool {
		record := t.State.Updates.Of(release)
		return record.FailedOthers() || record.Own(r).FailedOthers()
	})
}

// ofItsServices returns those of a host's updates that own a service of its peer group.
func (t *turn) ofItsServices(r *rollout.Rollout, id fleet.HostID, among []packages.Release) []packages.Release {
	seen, install := t.Inventory.Host(id), t.State.Decided(id).InstallOf(r.ID)
	if seen == nil || install == nil {
		return nil
	}
	owns := func(e packages.Entry) bool {
		return slices.Contains(among, e.Release) && slices.ContainsFunc(seen.Report.Services.List(), func(s restart.Service) bool {
			return slices.Contains(s.Owners, e.Name) && install.Peers.Runs(s.Unit)
		})
	}
	return install.Pick.In(r.AllSets()).Without(func(e packages.Entry) bool { return !owns(e) }).In(r.AllSets()).Releases()
}

// clientsOf returns an inquiry for some of the other groups. A group of one host is asked only if none is larger,
// because its word alone would cause an undo. If nobody can be asked, an inquiry without controls records that.
func (t *turn) clientsOf(r *rollout.Rollout, c rollout.Canary) (all []rollout.Inquiry) {
	for _, x := range t.Index.All() {
		g := x.Status.Peers
		at := slices.IndexFunc(all, func(q rollout.Inquiry) bool { return q.Peers == g })
		hasRoom := len(all) < peers.MaxGroups
		if at >= 0 {
			hasRoom = len(all[at].Controls) < maxControls
		}
		if !hasRoom || !mayBeClient(r, c, x) || !t.canVouch(r, x) {
			continue
		}
		if at < 0 {
			at, all = len(all), append(all, rollout.Inquiry{Peers: g, Server: c.Host, Since: t.Now})
		}
		all[at].Controls = append(all[at].Controls, x.Status.ID)
	}
	if len(all) == 0 {
		return []rollout.Inquiry{{Peers: c.Peers, Server: c.Host, Since: t.Now}}
	}
	if len(all) > 1 {
		slices.SortStableFunc(all, func(a, b rollout.Inquiry) int { return len(b.Controls) - len(a.Controls) })
		largest := all[0].Peers
		all = slices.DeleteFunc(all, func(q rollout.Inquiry) bool { return len(q.Controls) == 1 && q.Peers != largest })
	}
	return all[:min(len(all), maxClientGroups)]
}

// mayBeClient reports whether a host is outside a canary's peer group, and selected by its rollout.
func mayBeClient(r *rollout.Rollout, c rollout.Canary, x *index.Host) bool {
	inOtherGroup := x.Status.Peers != c.Peers && x.Status.ID != c.Host
	return inOtherGroup && selects(r, x)
}

// selects reports whether a host is in the fleet, and matches a rollout's policy.
func selects(r *rollout.Rollout, x *index.Host) bool {
	return !x.Gone && r.Policy.Select.Matches(x.Status.Labels)
}

// followClients has a canary undo its updates if its clients keep failing, and ends the inquiries that have no question left.
func (t *turn) followClients(r *rollout.Rollout, all *troubles) {
	for _, q := range r.Inquiries {
		if q.Server == "" {
			continue
		}
		if server := t.State.Decided(q.Server); server != nil && server.Trouble.Tested() { // its undo will answer the question
			continue
		}
		c := r.CanaryOn(q.Server)
		if c == nil {
			t.event(state.UpdateEvent{Kind: state.InquiryClosed, Rollout: r.ID, Inquiry: &q})
			continue
		}
		if own := r.InquiryOf(c.Peers); q.Shared && own != nil && !own.Unhelped.IsZero() { // they fail without the updates too
			q.Controls, q.Shared = nil, false
			t.setInquiry(r, q)
			continue
		}
		if !t.reached(t.clientsUndoDue(r, q, all)) {
			continue
		}
		ordered := t.undoForOthers(r, t.Inventory.Host(q.Server), q.Peers, clientSymptom(r), state.NewConflicts(t.State, r, nil))
		if ordered {
			return
		}
	}
}

// clientsUndoDue returns when the server of an inquiry undoes its updates as things are, or the zero time.
// Hosts that have a symptom after their own updates go first, unless the server has failed others before.
func (t *turn) clientsUndoDue(r *rollout.Rollout, q rollout.Inquiry, all *troubles) time.Time {
	c := r.CanaryOn(q.Server)
	failDuringSoak := q.Shared && c != nil && soaks(*c)
	switch {
	case !failDuringSoak || undoUnderWay(r, all):
		return time.Time{}
	case t.failedOthers(r, *c):
		return q.Failed.Add(scaled(r, recoveryTime))
	case len(all.standing) > 0:
		return time.Time{}
	}
	return q.Failed.Add(scaled(r, outageWait))
}

// clientsFailed reports whether the hosts that were asked during a canary's soak fail their checks.
func clientsFailed(r *rollout.Rollout, canary fleet.HostID) bool {
	return slices.ContainsFunc(r.Inquiries, func(q rollout.Inquiry) bool { return q.Server == canary && q.Shared })
}

func clientSymptom(r *rollout.Rollout) verdict.Symptom {
	if len(r.Policy.Checks) > 0 {
		return verdict.Symptom{Code: verdict.PolicyCheck}
	}
	return verdict.Symptom{Code: verdict.HostCheck}
}

// undoForOthers has a host undo its updates because another group has a symptom, and reports whether it can. seen may be nil.
// The suspects are the updates of its own services, if it has such. It gets the others again.
func (t *turn) undoForOthers(r *rollout.Rollout, seen *inventory.HostStatus, failing peers.Group, symptom verdict.Symptom, conflicts *state.Conflicts) bool {
	if seen == nil || t.testUnderWay(false) || t.Index.Hosts[seen.Place-1].Away(inventory.Quiet(r, seen, t.Now)) {
		return false
	}
	h := t.State.Decided(seen.ID)
	install := h.InstallOf(r.ID)
	runsUpdates := install != nil && install.Pick != "" && h.In(r.ID).Phase.Exposed()
	if !runsUpdates || h.Trouble != nil || conflicts.Of(h).Later != "" {
		return false
	}
	picked := install.Pick.In(r.AllSets())
	suspects := narrowed(picked.Releases(), func(x packages.Release) bool { return t.shownBefore(r, seen.ID, symptom, x) })
	isolated := len(suspects) == 1
	if own := t.ofItsServices(r, seen.ID, suspects); len(own) > 0 {
		suspects = own
	}
	t.setInquiry(r, rollout.Inquiry{Peers: install.Peers, Since: t.Now, Unhelped: t.Now, Swept: true})
	t.tryUndo(r, seen, state.Trouble{Rollout: r.ID, Since: t.Now, Peers: install.Peers, Symptom: symptom, Isolated: isolated,
		Suspects: picked.Without(func(e packages.Entry) bool { return !slices.Contains(suspects, e.Release) }),
		Detail:   "hosts with " + failing.String() + " failed while this host had the update"},
		state.UndoTest{Evidence: verdict.Evidence{Shared: true}, ForOthers: true})
	return true
}

// undoUnderWay reports whether a rollout is already taking updates back, as a test or in a revert. A further test would add nothing.
func undoUnderWay(r *rollout.Rollout, all *troubles) bool {
	return len(all.tested) > 0 || r.Phase == rollout.PhaseReverting
}

// testUnderWay reports whether any rollout has an undo for others, or else of another kind, that has begun or is about to.
// The two kinds take turns, because a host that recovers during both would take the one for the other.
func (t *turn) testUnderWay(forOthers bool) bool {
	return slices.ContainsFunc(t.State.Rollouts(), func(r *rollout.Rollout) bool {
		return slices.ContainsFunc(t.troublesOf(r).tested, func(x reporter) bool {
			_, queued := r.Undoing[x.seen.ID]
			return x.Test.ForOthers == forOthers && (!queued || t.Now.Before(x.Test.Ordered.Add(scaled(r, recoveryTime))))
		})
	})
}
