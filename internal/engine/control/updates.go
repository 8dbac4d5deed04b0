package control

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func (t *turn) event(e state.UpdateEvent) {
	t.hosts++
	e.Reason = state.Clip(e.Reason, state.MaxSaid)
	t.rec.Updates = append(t.rec.Updates, e)
}

// blockUpdates rules on the updates with which a second host has failed, and on those whose block has new evidence.
func (t *turn) blockUpdates() {
	for _, c := range t.State.Confirmed {
		record, ruling := t.State.RulingOn(c)
		t.event(state.UpdateEvent{Kind: state.UpdateBlocked, Rollout: c.Rollout, Release: c.Release, Local: c.Local, Reason: t.verdictOn(c.Release, record), Ruling: ruling})
	}
}

// reviewBlocks gives the suspects that an earlier release has blocked for good their next try.
func (t *turn) reviewBlocks() {
	if t.Index.Reviewed {
		return
	}
	for _, e := range t.State.UnprovenBlocks() {
		t.event(e)
	}
	t.Index.Reviewed = t.rec.Empty()
}

// unproven reports whether the revert of a rollout blocks its updates only as far as the evidence goes: hosts
// failed their checks, or one reported a first crash with updates that have no kernel code.
func (t *turn) unproven(r *rollout.Rollout, c rollout.Change) bool {
	if len(r.Sets) == 0 || r.Phase == c.Phase {
		return false
	}
	crashedBefore := slices.ContainsFunc(r.Retry.Tried, func(release packages.Release) bool {
		bad, ruled := t.State.Ruled(r, release)
		return ruled && bad.Ruling.Evidence.Symptom.Code == verdict.HostCrashed
	})
	switch c.By {
	case gate.RuleUnhealthy:
		return true
	case gate.RuleCap, gate.RuleEvidence:
		oneReportedCrash := len(r.Struck()) == 1 && r.Crashed[r.Pardoned].Signed()
		return oneReportedCrash && !crashedBefore && len(state.KernelCode(r)) == 0
	}
	return false
}

func (t *turn) verdictOn(release packages.Release, record *state.TrackRecord) string {
	if record == nil || record.Claims == 0 {
		return string(release) + " failed"
	}
	return strings.TrimSuffix(fmt.Sprintf("%s failed on %s: %s", release, gate.SomeOf(record.Claimants, record.Claims, t.Inventory.Name), record.Symptom), ": ")
}

// canaries ends the soaks of canaries, and the waits of hosts that were set aside.
func (t *turn) canaries() {
	for r := range t.faults.Each(t.State.Active()) {
		for _, c := range r.Canaries {
			if kind := t.canary(r, c); kind != "" {
				t.event(state.UpdateEvent{Kind: kind, Rollout: r.ID, Host: c.Host})
			}
		}
	}
	for _, id := range t.State.DueRetries(t.Now) {
		if !t.full() {
			t.event(state.UpdateEvent{Kind: state.RetryDue, Host: id})
		}
	}
}

// canary returns whether a canary has passed or is lost, or "" while it is still testing. Another host takes the place of a lost one.
func (t *turn) canary(r *rollout.Rollout, c rollout.Canary) state.UpdateEventKind {
	h, seen := t.State.Decided(c.Host), t.Inventory.Host(c.Host)
	if seen == nil {
		return state.CanaryLost
	}
	place, offline := h.In(r.ID), inventory.Quiet(r, seen, t.Now)
	awaitsVerdict := h.Trouble.Accuses(r.ID) && !offline && c.Interrupted.IsZero()
	soaked := place.Phase.Exposed() && t.reached(c.Until)
	switch {
	case awaitsVerdict:
		return ""
	case h.Trouble.OutlastedIn(r.ID): // its stopped service has tested nothing
		return state.CanaryLost
	case !place.Leased && !soaked: // most orders end a released agent's checks of an update
		return state.CanaryLost
	case t.Inventory.AwaitsReport(r, seen, t.Now):
		return ""
	case t.dropsOut(r, c, offline):
		return state.CanaryLost
	case t.soakIsOver(r, c, seen) && t.mayPass(r, seen):
		return state.CanaryPassed
	}
	return ""
}

// dropsOut reports whether a canary is unlikely to finish its test. A held rollout keeps an offline or stuck
// canary, because that host may be the cause of the hold.
func (t *turn) dropsOut(r *rollout.Rollout, c rollout.Canary, offline bool) bool {
	if !c.Interrupted.IsZero() {
		cannotRetest := offline && t.State.Decided(c.Host).Phase == rollout.Waiting
		if cannotRetest || !t.Now.Before(r.RetestBy(c)) {
			return true
		}
	}
	switch {
	case r.Hold.Rule != "":
		return false
	case c.Until.IsZero(): // it is still installing
		return t.lags(r, c.Host)
	}
	return offline
}

// soakIsOver reports whether a canary's soak has ended. Unless the soak is very short, the host must have reported since.
func (t *turn) soakIsOver(r *rollout.Rollout, c rollout.Canary, seen *inventory.HostStatus) bool {
	if !t.reached(c.Until) || seen.Unheard {
		return false
	}
	needsReport := r.CanarySoak(t.State.Decided(c.Host).In(r.ID).Wave) >= signOfLife
	return !needsReport || !seen.Heard.Before(c.Until)
}

// mayPass reports whether neither the gate, nor missing metrics, nor a symptom leaves a canary's result in doubt.
func (t *turn) mayPass(r *rollout.Rollout, seen *inventory.HostStatus) bool {
	gateIsOpen := r.Phase.Open() && r.Hold.Rule == ""
	hasSymptom := t.State.Decided(seen.ID).Trouble.Accuses(r.ID) ||
		slices.ContainsFunc(t.troublesOf(r).awaitingTest(), func(x reporter) bool { return x.seen == seen })
	return gateIsOpen && !hasSymptom && !t.Unmeasured(r)
}

// lags reports whether a host is stuck or offline in the middle of its order. If that holds no rollout, nobody would end the wait for it.
func (t *turn) lags(r *rollout.Rollout, id fleet.HostID) bool {
	w := t.attention(r)
	stalled := slices.Contains(w.Stuck, id) || slices.Contains(w.Silent, id)
	return stalled && r.Phase.Open() && t.State.Decided(id).Trouble == nil
}

// sharesTrial reports whether an admission has to wait for the next turn, because another one in
// this record makes a host the canary of the same update, or adds to the rollout's sets.
func (t *turn) sharesTrial(m state.Move) bool {
	if len(m.Trial) == 0 && m.Carry == nil {
		return false
	}
	return slices.ContainsFunc(t.rec.Moves, func(o state.Move) bool {
		bothAddSets := m.Carry != nil && o.Carry != nil
		return bothAddSets || slices.ContainsFunc(m.Trial, func(x packages.Release) bool { _, found := slices.BinarySearch(o.Trial, x); return found })
	})
}

// allUpdatesFailed reverts a package rollout that has nothing good left to give. Before its last wave
// is over, a single host's claim still waits for a second canary.
func (t *turn) allUpdatesFailed(r *rollout.Rollout) rollout.Change {
	if !r.Phase.Open() || r.Proven(t.Now) || !slices.ContainsFunc(r.Findings, rollout.Finding.Accuses) {
		return rollout.Change{}
	}
	var verdicts []string
	for _, release := range r.Releases() {
		record := t.State.Updates.Of(release).For(r)
		mayBeGood := !record.Outweighed() || mayBeOutage(record) || t.mayWork(r, release, record)
		if mayBeGood || t.awaitsSecondCanary(r, release) {
			return rollout.Change{}
		}
		verdicts = append(verdicts, t.verdictOn(release, record))
	}
	if t.runsOlderUpdate(r) {
		return rollout.Change{}
	}
	return reverts(r, gate.Finding{Rule: gate.RuleUnhealthy, Level: gate.LevelRevert, Text: humanize.List(verdicts, 2, len(verdicts))})
}

// awaitsSecondCanary reports whether an update that has failed is not blocked yet, and another host may still test it.
func (t *turn) awaitsSecondCanary(r *rollout.Rollout, release packages.Release) bool {
	if t.State.UpdateBlockedFor(r, release) {
		return false
	}
	wave, _ := r.Current()
	wavesAreOver := wave >= len(r.Waves) && r.Phase == rollout.PhaseRunning
	return !wavesAreOver || t.hasSecondOpinion(release)
}

// mayBeOutage reports whether hosts run an update well, and too little speaks against it to take it from them:
// only one host, a symptom that outlasted the undo, or a policy's check or a site, which may fail for a shared cause.
func mayBeOutage(record *state.TrackRecord) bool {
	e := record.Ruling().Evidence
	doubtful := e.Verdict() != verdict.AtFault && (e.Persisted || e.Symptom.Code.OfClient())
	return record.Healthy > 0 && (record.Claims < gate.RevertHosts || doubtful)
}

// runsOlderUpdate reports whether a host has an update that a rollout has carried over from an earlier one. Its revert would take that too.
func (t *turn) runsOlderUpdate(r *rollout.Rollout) bool {
	if len(r.Carried) == 0 {
		return false
	}
	own, conflicts := r.Releases(), state.NewConflicts(t.State, r, nil)
	return t.Index.Any(func(x *index.Host) bool {
		return slices.ContainsFunc(conflicts.Of(x.Decided).Releases, func(release packages.Release) bool { return !slices.Contains(own, release) })
	})
}

// mayWork reports whether hosts of a rollout run an update well in spite of the failures, or have yet to try it.
func (t *turn) mayWork(r *rollout.Rollout, release packages.Release, record *state.TrackRecord) bool {
	onTrial := slices.ContainsFunc(r.Canaries, func(c rollout.Canary) bool {
		open := record.Group(c.Peers).Claims == 0 || t.State.Decided(c.Host).LastFailure(release) != nil
		return slices.Contains(c.Releases, release) && open && len(record.Witnesses) > 0
	})
	spared := slices.ContainsFunc(t.State.Updates.Of(release).Own(r).Ruling().Spared, func(g peers.Group) bool { return record.Group(g).Claims == 0 })
	worksInOneGroup := spared && len(record.Witnesses) > 0
	return onTrial || t.State.OnRetry(r, release) || worksInOneGroup
}

// awaitsHosts reports whether a package wave that has no host to take stays open for one. A wave
// with a selector tests the set for the later ones, so it waits until one of its hosts runs it.
func (t *turn) awaitsHosts(r *rollout.Rollout, wave int) bool {
	p, selector := t.Planner(r), r.Policy.Waves[wave].Select
	if selector == nil {
		return !r.TakenAny() && t.hasBusyHost(r, p)
	}
	had, _ := p.Idle(wave)
	nothingToTest := had > 0 || wave == len(r.Waves)-1
	if nothingToTest {
		return false
	}
	for i, b := range p.Blocks {
		mayGetUpdates := b.Kind != eligible.KindHas && b.Kind != eligible.KindBad
		if mayGetUpdates && selector.Matches(t.Index.Hosts[i].Status.Labels) {
			return true
		}
	}
	return false
}

// hasBusyHost reports whether an online host could take a rollout's updates once its present order ends.
func (t *turn) hasBusyHost(r *rollout.Rollout, p *index.Planner) bool {
	for i, b := range p.Blocks {
		// The planner is not told when a host that is already out of service goes offline.
		if b.Kind == eligible.KindBusy && !inventory.Quiet(r, t.Index.Hosts[i].Status, t.Now) {
			return true
		}
	}
	return false
}

// undoUpdates lets single hosts of a rollout undo updates, as the budgets allow.
func (t *turn) undoUpdates(r *rollout.Rollout) {
	for _, id := range slices.Sorted(maps.Keys(r.Undoing)) {
		if t.undoIsMoot(r, id) {
			t.event(state.UpdateEvent{Kind: state.UndoDropped, Rollout: r.ID, Host: id})
			return
		}
	}
	for _, id := range slices.Sorted(maps.Keys(r.Undoing)) {
		if h := t.State.Decided(id); h != nil && h.Rollout != r.ID && !t.full() {
			t.reclaim(r, id, h)
		}
	}
	if len(t.rec.Reclaims) == 0 {
		t.bringBack(r)
	}
}

// undoOrder returns the order by which a host goes back. It names updates where the agent can undo them one by one.
func (t *turn) undoOrder(r *rollout.Rollout, seen *inventory.HostStatus, h *state.Host) packages.Order {
	x := h.InstallOf(r.ID)
	if x == nil || seen.Report.Protocol < wire.UpdatesProtocol {
		return h.Act.Packages.Reversed()
	}
	var sources []string
	for _, release := range t.namedUndos(r, seen.ID, h) {
		if packages.CheckName(release.Source()) != nil { // a host has made it up, and a comma would split it
			return h.Act.Packages.Reversed()
		}
		sources = append(sources, release.Source())
	}
	order := packages.Order{Undo: true, Set: x.Set, Then: r.Policy.Packages.Then, Only: strings.Join(sources, ",")}
	tooManyNames := wire.Desired{Action: wire.ActionPackages, Packages: order, Nonce: r.ID}.Validate() != nil
	if len(sources) == 0 || tooManyNames {
		return h.Act.Packages.Reversed()
	}
	return order
}

// namedUndos returns the updates that a host undoes next, or nil for all. It repeats no undo that has failed.
// While the revert is stopped, a host with a symptom undoes only its suspects.
func (t *turn) namedUndos(r *rollout.Rollout, id fleet.HostID, h *state.Host) []packages.Release {
	releases := h.NamedUndos(r, id)
	if h.FailedUndoIn(r) {
		releases = h.UntriedUndos(r)
	}
	if h.Trouble.Accuses(r.ID) && eligible.RevertStopped(t.State, t.Inventory, r) {
		return narrowed(releases, func(release packages.Release) bool { return slices.Contains(h.Trouble.Releases(r), release) })
	}
	return releases
}
