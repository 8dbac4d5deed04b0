package control

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// ingestTrouble follows the lasting symptom of a host, and reports whether there is news.
func (t *turn) ingestTrouble(seen *inventory.HostStatus, h *state.Host) bool {
	report := &seen.Report
	if h == nil || seen.Restored {
		return false
	}
	old := h.Trouble
	if old == nil && len(report.Troubles) == 0 {
		return false
	}
	if old != nil && !t.stands(old, seen, h) {
		t.event(state.UpdateEvent{Kind: state.TroubleEnded, Rollout: old.Rollout, Host: seen.ID})
		return true
	}
	now := t.newTrouble(seen, h)
	if now == nil {
		return false
	}
	t.event(state.UpdateEvent{Kind: state.TroubleNoted, Rollout: now.Rollout, Host: seen.ID, Trouble: now})
	t.testByRevert(seen, h, now)
	return true
}

// newTrouble returns the trouble that takes the place of a host's recorded one, or nil if the record stays.
func (t *turn) newTrouble(seen *inventory.HostStatus, h *state.Host) *state.Trouble {
	old := h.Trouble
	switch {
	case old.Tested():
		return nil
	case old != nil && old.Final:
		return withFailingCheck(old, &seen.Report)
	}
	return t.gravest(seen, h)
}

// withFailingCheck gives a released agent's failure a symptom once its checks fail, because they will show when
// it ends. It returns nil if there is nothing to add.
func withFailingCheck(old *state.Trouble, report *wire.Report) *state.Trouble {
	if old.Symptom.Code != "" || report.Health != wire.HealthFailing {
		return nil
	}
	x := *old
	x.Symptom.Code = verdict.HostCheck
	return &x
}

// testByRevert lets the revert of a whole rollout test a new symptom, because it may prove what is only suspected so far.
// A failing check would need controls, which such a rollout has no longer.
func (t *turn) testByRevert(seen *inventory.HostStatus, h *state.Host, x *state.Trouble) {
	r := t.State.Rollout(x.Rollout)
	awaitsRevert := r.Phase == rollout.PhaseReverting && h.In(r.ID).Phase.Exposed()
	if awaitsRevert && x.Suspects != "" && hasDeadService(x) {
		t.tryUndo(r, seen, *x, state.UndoTest{})
	}
}

// stands reports whether a trouble has not ended, by the host's report and by the log.
func (t *turn) stands(x *state.Trouble, seen *inventory.HostStatus, h *state.Host) bool {
	r, report := t.State.Rollout(x.Rollout), &seen.Report
	_, queued := r.Undoing[seen.ID]
	testBegan := x.Tested() && (!x.Test.Ended.IsZero() || h.In(r.ID).Phase == rollout.Reverting)
	testCanceled := x.Tested() && !queued && r.Phase != rollout.PhaseReverting
	reportCannotEndIt := x.Final || x.Test.ForOthers || isMinimal(report)
	switch {
	case testBegan: // it lasts until judgeUndo has recorded the result
		return true
	case testCanceled:
		return false
	case x.Suspects != "" && !hasSuspects(r, h, x):
		return false
	case reportCannotEndIt:
		return true
	}
	return slices.ContainsFunc(report.Troubles, func(y wire.Trouble) bool { return confirms(y, x) })
}

// confirms reports whether a reported symptom is that of a recorded trouble, and still has the same kind of cause.
func confirms(y wire.Trouble, x *state.Trouble) bool {
	if !y.Symptom.Same(x.Symptom) {
		return false
	}
	if y.Symptom.Code.Outside() {
		return x.Suspects == "" && y.Holds
	}
	return x.Suspects != ""
}

// othersFail reports whether hosts of a rollout still have the symptom for which another one is to undo its updates.
func (t *turn) othersFail(r *rollout.Rollout) bool {
	return len(t.troublesOf(r).standing) > 0 || slices.ContainsFunc(r.Inquiries, func(q rollout.Inquiry) bool { return q.Shared })
}

func hasSuspects(r *rollout.Rollout, h *state.Host, x *state.Trouble) bool {
	install := h.InstallOf(r.ID)
	if install == nil {
		return false
	}
	installed := install.Pick.In(r.AllSets()).Releases()
	return slices.ContainsFunc(x.Releases(r), func(release packages.Release) bool { return slices.Contains(installed, release) })
}

// orderedBy returns the package rollout that has given a host the order with a nonce, or nil.
func (t *turn) orderedBy(h *state.Host, nonce string) *rollout.Rollout {
	r := t.State.Rollout(state.RolloutOfNonce(nonce))
	if r == nil || len(r.Sets) == 0 || !h.In(r.ID).Admitted() {
		return nil
	}
	return r
}

// accusation returns a symptom as a trouble of the newest rollout that has one of its suspects, or nil.
// A host can accuse only what the log shows that it has installed.
func (t *turn) accusation(seen *inventory.HostStatus, h *state.Host, y wire.Trouble) *state.Trouble {
	var newest *rollout.Rollout
	var suspects []packages.Release
	several := false
	for _, install := range slices.Backward(h.Installs) {
		r := t.State.Rollout(install.Rollout)
		picked := install.Pick.In(r.AllSets())
		named := picked.Without(func(e packages.Entry) bool { return !slices.Contains(y.Suspects, e.Package) }).In(r.AllSets()).Releases()
		switch {
		case len(named) == 0:
		case newest == nil:
			newest, suspects = r, named
		default:
			several = true
		}
	}
	if r := t.orderedBy(h, y.Nonce); newest == nil && r != nil && h.InstallOf(r.ID) != nil { // it names only dependencies
		newest, suspects = r, h.InstallOf(r.ID).Pick.In(r.AllSets()).Releases()
	}
	if len(suspects) == 0 {
		return nil
	}
	return t.trouble(newest, seen, h, y.Symptom, y.Detail, suspects, several)
}

// trouble returns a symptom that some installed updates of a rollout may have caused. several is set if those of another may have, too.
func (t *turn) trouble(r *rollout.Rollout, seen *inventory.HostStatus, h *state.Host, symptom verdict.Symptom, detail string, suspects []packages.Release, several bool) *state.Trouble {
	install, place := h.InstallOf(r.ID), h.In(r.ID)
	likeliest := t.likeliest(r, seen.ID, symptom, suspects)
	firstWave := place.Wave == 0 && len(r.Waves) > 1 && !r.PastItsWaves()
	return &state.Trouble{
		Rollout: r.ID, Since: t.Now, After: t.Now.Sub(place.Since), Peers: install.Peers, Symptom: symptom, Detail: state.Clip(detail, wire.MaxSymptom),
		Suspects: install.Pick.In(r.AllSets()).Without(func(e packages.Entry) bool { return !slices.Contains(likeliest, e.Release) }),
		Isolated: len(likeliest) == 1 && (!several || t.shownBefore(r, seen.ID, symptom, likeliest[0])),
		Early:    r.CanaryOn(seen.ID) != nil || firstWave || t.Now.Before(place.Since.Add(r.UpdateSoak(place.Wave))),
	}
}

// likeliest narrows the suspects of a failure: to those that a canary is testing, and then to those that the same symptom has followed before.
func (t *turn) likeliest(r *rollout.Rollout, id fleet.HostID, symptom verdict.Symptom, suspects []packages.Release) []packages.Release {
	if c := r.CanaryOn(id); c != nil {
		suspects = narrowed(suspects, func(x packages.Release) bool { return slices.Contains(c.Releases, x) })
	}
	return narrowed(suspects, func(x packages.Release) bool { return t.shownBefore(r, id, symptom, x) })
}

// narrowed returns the suspects that are likely, or all if none is.
func narrowed(suspects []packages.Release, likely func(packages.Release) bool) []packages.Release {
	if kept := slices.DeleteFunc(slices.Clone(suspects), func(x packages.Release) bool { return !likely(x) }); len(kept) > 0 {
		return kept
	}
	return suspects
}

func (t *turn) shownBefore(r *rollout.Rollout, id fleet.HostID, symptom verdict.Symptom, release packages.Release) bool {
	record, no := t.State.Updates.Of(release), t.State.Decided(id).LastFailure(release)
	onHost := no != nil && !no.Evidence.Persisted && no.Evidence.Symptom.Same(symptom)
	return onHost || record.Shows(symptom) || record.Own(r).Shows(symptom)
}

// reporter is a host that is online and has a trouble.
type reporter struct {
	*state.Trouble
	seen *inventory.HostStatus
}

// troubles are the reporters of one rollout, each list in the order of their IDs.
type troubles struct {
	// standing accuse updates and still have them. tested undo them, or have done so. outside accuse none.
	standing, tested, outside []reporter
	// queued would be standing, but wait for an undo that has another cause.
	queued []reporter
	// unrecorded are the troubles of hosts whose recorded one concerns another rollout.
	unrecorded []reporter
}

// noTroubles is never changed.
var noTroubles = &troubles{}

// anyRollout reports whether a rollout meets a condition. Most turns ask that in vain, so it allocates nothing.
func anyRollout(s *state.State, meets func(*rollout.Rollout) bool) bool {
	return slices.ContainsFunc(s.RolloutIDs, func(id string) bool { return meets(s.Rollout(id)) })
}

// troublesOf returns the reporters of a rollout. A turn reads the hosts with a trouble once, and no others.
func (t *turn) troublesOf(r *rollout.Rollout) *troubles {
	if t.troubles == nil && len(t.State.Troubled()) > 0 {
		t.troubles = t.troublesByRollout()
	}
	return cmp.Or(t.troubles[r.ID], noTroubles)
}

func (t *turn) troublesByRollout() map[string]*troubles {
	all := map[string]*troubles{}
	in := func(rolloutID string) *troubles {
		if all[rolloutID] == nil {
			all[rolloutID] = &troubles{}
		}
		return all[rolloutID]
	}
	for _, id := range t.State.Troubled() {
		h := t.State.Decided(id)
		x, r := reporter{h.Trouble, t.Inventory.Host(id)}, t.State.Rollout(h.Trouble.Rollout)
		if x.seen == nil {
			continue
		}
		if hasResult := !x.Test.Ended.IsZero(); !hasResult && inventory.Quiet(r, x.seen, t.Now) {
			continue
		}
		for _, other := range t.unrecorded(x.seen, h) {
			of := in(other.Rollout)
			of.unrecorded = append(of.unrecorded, reporter{other, x.seen})
		}
		_, queued := r.Undoing[id]
		switch of := in(r.ID); {
		case x.Tested():
			of.tested = append(of.tested, x)
		case x.Suspects == "":
			of.outside = append(of.outside, x)
		case !h.In(r.ID).Phase.Exposed() || r.Phase == rollout.PhaseReverting:
		case queued:
			of.queued = append(of.queued, x)
		default:
			of.standing = append(of.standing, x)
		}
	}
	return all
}

// hasGroup reports whether one of some reporters is in a peer group.
func hasGroup(all []reporter, g peers.Group) bool {
	return slices.ContainsFunc(all, func(x reporter) bool { return x.Peers == g })
}

// symptoms is the stop rule for hosts with a lasting symptom.
func (t *turn) symptoms(r *rollout.Rollout, _ gate.Finding) string {
	if r.PastItsWaves() {
		return ""
	}
	all := t.troublesOf(r)
	for _, x := range slices.Concat(all.standing, all.tested) {
		if why := t.holdsFor(r, x); why != "" {
			return fmt.Sprintf("%s has a lasting symptom after the update: %s; %s", t.Inventory.Name(x.seen.ID), state.FirstLine(x.Detail), why)
		}
	}
	for _, q := range r.Inquiries {
		if q.Shared && q.Server != "" {
			return fmt.Sprintf("hosts that %s may serve fail their checks (%s); the rollout continues when they recover, or an undo has tested it", t.Inventory.Name(q.Server), t.Some(q.Controls))
		}
		if q.Shared {
			return "hosts without the update fail their checks too (" + t.Some(q.Controls) + "); the rollout continues when they recover"
		}
	}
	if waiting := all.awaitingTest(); len(waiting) > 0 {
		return fmt.Sprintf("%s has a lasting symptom after the update: %s; an undo tests it after another symptom of that host",
			t.Inventory.Name(waiting[0].seen.ID), state.FirstLine(waiting[0].Detail))
	}
	return t.holdForStop(r, all)
}

// awaitingTest returns the unrecorded troubles that accuse updates.
func (all *troubles) awaitingTest() []reporter {
	return slices.DeleteFunc(slices.Clone(all.unrecorded), func(x reporter) bool { return x.Suspects == "" })
}

// holdsFor ends the reason for a hold by one host. It returns "" for a canary whose undo is about to settle the question.
func (t *turn) holdsFor(r *rollout.Rollout, x reporter) string {
	q := r.InquiryOf(x.Peers)
	switch {
	case x.Test.ForOthers:
		return ""
	case q != nil && q.Shared:
		return "hosts without the update fail too, so the rollout continues when all recover"
	case q != nil && !x.Tested() && t.uncompared(r, q, x):
		return "no host without the update is left to compare with, so the rollout continues when it recovers"
	}
	c := r.CanaryOn(x.seen.ID)
	if c != nil && !slices.ContainsFunc(x.Releases(r), func(release packages.Release) bool { return !slices.Contains(c.Releases, release) }) {
		return ""
	}
	return "the rollout continues when that ends, or an undo has tested it"
}

// inDoubt reports whether a rollout has a symptom that it must settle before a wave ends.
func (t *turn) inDoubt(r *rollout.Rollout) bool {
	all := t.troublesOf(r)
	return len(all.standing)+len(all.tested) > 0 && !r.Passes(gate.RuleSymptom)
}

// clearRecovered ends a hold for hosts that went down if only the policy's checks or a site failed, with and
// without the update, and pass again. The fault was then one of something that those checks depend on.
// The repair of a host that a revert has broken ends it too, because that host ran the change well.
func (t *turn) clearRecovered() {
	if !anyRollout(t.State, func(r *rollout.Rollout) bool { return r.Hold.Rule == gate.RuleDown }) {
		return
	}
	for r := range t.faults.Each(t.State.Active()) {
		lasts := func(down gate.Failure) bool {
			byChecks := slices.ContainsFunc(r.Findings, func(f rollout.Finding) bool {
				return f.Host == down.Host && f.Evidence.Persisted && f.Evidence.Symptom.Code.OfClient()
			})
			seen := t.Inventory.Host(down.Host)
			healthUnknown := seen == nil || isMinimal(&seen.Report)
			endsWithRepair := byChecks || slices.Contains(r.DownByRevert, down.Host)
			return !endsWithRepair || healthUnknown || eligible.StillDown(seen, t.State.Decided(down.Host))
		}
		if r.Hold.Rule == gate.RuleDown && r.Phase.Open() && !slices.ContainsFunc(r.UnacceptedDown(), lasts) {
			t.change(r, rollout.Change{Phase: r.Phase, OverriddenRules: []gate.Rule{gate.RuleDown}})
		}
	}
}
