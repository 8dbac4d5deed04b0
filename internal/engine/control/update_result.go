package control

import (
	"cmp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// revertedByAgent ends the reason of a released agent that has installed a set, and undone it.
const revertedByAgent = "; the agent reverted the update"

// maxFindings limits the findings of one order in a record.
const maxFindings = 20

// resultOf returns the result of a host's install order, or nil if its failure has to be judged as
// one of the whole set. It makes one up for a released agent whose failure concerns no other host,
// or that has undone an order of one update, which needs no search.
func (t *turn) resultOf(r *rollout.Rollout, h *state.Host, report *wire.Report) *wire.UpdateResult {
	if result := report.UpdateResult; result != nil && result.Nonce == h.Act.Nonce {
		return result
	}
	picked := h.Act.Pick.In(r.AllSets())
	acted, undone := report.Nonce == h.Act.Nonce, strings.HasSuffix(report.Reason, revertedByAgent)
	leftOut := func(code reason.Code) *wire.UpdateResult {
		return &wire.UpdateResult{Changed: acted, LeftOut: []packages.LeftOut{{Packages: picked.Set().Packages, Code: code, Detail: said(report)}}}
	}
	watched := slices.ContainsFunc(picked.Releases(), func(x packages.Release) bool { return !t.State.Updates.Of(x).Final(r, picked.Platform, t.Now) })
	switch {
	case !gaveUp(report.Phase):
		return nil
	case !acted && !inventory.Unhealthy(report) && !undone:
		return &wire.UpdateResult{}
	case !watched:
		return leftOut(reason.PackageSuspected)
	case acted || !undone || len(picked.Releases()) > 1:
		return nil
	case inventory.Unhealthy(report):
		return leftOut(reason.PackageUnhealthy)
	}
	return leftOut(reason.PackageSuspected)
}

// ingestUpdate records the end of a package order, and reports whether it has recorded something. If not, the
// caller treats the host as for any other action. m is the move that the reported phase alone would cause; its
// target is from if the phase has not changed.
func (t *turn) ingestUpdate(r *rollout.Rollout, seen *inventory.HostStatus, h *state.Host, from rollout.HostPhase, m state.Move) bool {
	hasPackageOrder := h.Act != nil && h.Act.Action == wire.ActionPackages
	if !hasPackageOrder || seen.Report.Generation < h.Generation {
		return false
	}
	canceledInTime := from == rollout.Reverting && m.To != rollout.Soaking
	switch {
	case h.Act.WayBack:
		return from == rollout.Reverting && m.To != from && t.undoEnded(r, seen, h, m)
	case h.Act.Pick == "" || canceledInTime:
		return false
	case from.Exposed():
		return t.soakFailed(r, seen, h, m)
	case m.To == from || m.To.Acting():
		return false
	}
	return t.installEnded(r, seen, h, m)
}

// installEnded records an install order that did not simply succeed, and reports whether it was one. A host that
// has kept some updates soaks with those. Any other host leaves its wave, so that it holds no other host up.
func (t *turn) installEnded(r *rollout.Rollout, seen *inventory.HostStatus, h *state.Host, m state.Move) bool {
	report := &seen.Report
	result := t.resultOf(r, h, report)
	if result == nil {
		return false
	}
	keptUpdates := m.To == rollout.Soaking && result.Changed
	if keptUpdates && len(result.LeftOut) == 0 && !result.Persisted {
		return false
	}
	o := t.outcome(r, seen, h, result)
	m.Outcome = o
	if keptUpdates {
		o.Unrepaired = result.Persisted
		t.move(seen, m)
		return true
	}
	undoFailed := m.To == rollout.Failed && result.Changed
	wentWrong := m.To == rollout.Failed || len(o.Findings) > 0
	blamesUpdate := slices.ContainsFunc(o.Findings, rollout.Finding.Accuses)
	m.Code = ""
	switch {
	case undoFailed:
		m.Code, o.Kept = reason.RevertFailed, ""
	case onlyDropped(r, o): // nothing is wrong with the host, so the next run must not wait for it
		m.Reason = o.Findings[0].Detail
	case wentWrong && !blamesUpdate:
		setAside(r, o, report, result)
		m.Reason = o.Aside.Reason
	}
	m.To, m.Live, m.Booted, m.Firmware = rollout.Waiting, t.restores(h, report.Kernel), nil, state.FirmwareBoot{}
	t.move(seen, m)
	return true
}

// setAside completes the outcome of an order that failed for a fault of the host, such as a full disk.
func setAside(r *rollout.Rollout, o *state.Outcome, report *wire.Report, result *wire.UpdateResult) {
	if len(o.Findings) == 0 {
		o.Findings = []rollout.Finding{{Code: cmp.Or(report.Code, reason.HostSetAside), Detail: said(report), UnitLog: result.UnitLog, Output: result.Output}}
	}
	f := o.Findings[0]
	o.Aside = &state.Aside{Rollout: r.ID, Code: f.Code, Reason: cmp.Or(f.Detail, string(f.Code)), List: report.Updates.Digest}
	if f.Code == reason.PackageNotOffered && len(f.Releases) > 0 {
		o.Aside.Missing = f.Releases[0]
	}
}

// onlyDropped reports whether an order failed only because the archives have dropped its proven versions.
func onlyDropped(r *rollout.Rollout, o *state.Outcome) bool {
	return len(o.Findings) > 0 && !slices.ContainsFunc(o.Findings, func(f rollout.Finding) bool { return !state.Dropped(r, f) })
}

// outcome translates a host's result from packages to updates.
func (t *turn) outcome(r *rollout.Rollout, seen *inventory.HostStatus, h *state.Host, result *wire.UpdateResult) *state.Outcome {
	picked, o := h.Act.Pick.In(r.AllSets()), &state.Outcome{}
	releases, left := map[packages.Package]packages.Release{}, map[packages.Package]bool{}
	for _, i := range picked.Install {
		releases[picked.Entries[i].Package] = picked.Entries[i].Release
	}
	for _, l := range result.LeftOut {
		f := rollout.Finding{Code: l.Code, Detail: l.Detail}
		for _, p := range l.Packages {
			if release, ordered := releases[p]; ordered && !left[p] {
				left[p], f.Releases = true, append(f.Releases, release)
			}
		}
		f.Releases = slices.Compact(slices.Sorted(slices.Values(f.Releases)))
		f.Evidence = l.Evidence
		if f.Accuses() && l.Evidence == (verdict.Evidence{}) {
			f.Evidence = releasedEvidence(r, &seen.Report, l)
		}
		if f.Evidence != (verdict.Evidence{}) {
			f.Peers, f.Seen = h.Act.Peers, h.Started
		}
		if l.Code == reason.PackageSuspected {
			f.Releases = t.likeliest(r, seen.ID, f.Evidence.Symptom, f.Releases)
			f.Evidence.Isolated = len(f.Releases) == 1 && t.shownBefore(r, seen.ID, f.Evidence.Symptom, f.Releases[0])
		}
		if len(f.Releases) > 0 && l.Code != reason.PackageNotNeeded && l.Code != reason.PackageHeld {
			o.Findings = append(o.Findings, f)
		}
	}
	order := map[bool]int{false: 1}
	slices.SortStableFunc(o.Findings, func(a, b rollout.Finding) int { return order[a.Accuses()] - order[b.Accuses()] })
	o.Findings = o.Findings[:min(len(o.Findings), maxFindings)]
	if len(o.Findings) > 0 {
		f := &o.Findings[0]
		f.UnitLog, f.Output, f.Installations = result.UnitLog, result.Output, result.Installations
	}
	t.addClaims(r, picked.Platform, o)
	if result.Changed {
		o.Kept = picked.Without(func(e packages.Entry) bool { return left[e.Package] })
	}
	return o
}

// addClaims completes an outcome with the updates that its findings count against. A failure after the watch period is only the host's.
func (t *turn) addClaims(r *rollout.Rollout, on packages.Platform, o *state.Outcome) {
	for _, f := range o.Findings {
		if !f.Accuses() {
			continue
		}
		if r.Partial() && f.Evidence.Symptom.Code == verdict.PolicyCheck {
			o.OwnChecks = append(o.OwnChecks, f.Releases...)
		}
		failed := t.Now
		if f.Late { // the undo that tests a symptom may come much later
			failed = f.Seen
		}
		for _, release := range f.Releases {
			if record := t.State.Updates.Of(release); !record.Final(r, on, failed) || record.Disputed() {
				o.Claims = append(o.Claims, release)
			}
		}
	}
}

// releasedEvidence returns what the codes and the text of a released agent show against the updates that it has left out.
func releasedEvidence(r *rollout.Rollout, report *wire.Report, l packages.LeftOut) verdict.Evidence {
	e := verdict.Evidence{Failures: 1, Cures: 1, Isolated: packages.Culprit(l.Code)}
	switch {
	case r.Policy.Checks.FailedAlone(l.Detail):
		e.Symptom.Code = verdict.PolicyCheck
	case l.Code == reason.PackageInstallFailed:
		e.Symptom.Code = verdict.ScriptFailed
	case slices.ContainsFunc(l.Packages, func(p packages.Package) bool { return packages.BringsKernel(p.Name) }) && strings.Contains(l.Detail, "boot"):
		e.Symptom.Code = verdict.BootFailed
	}
	if report.Down.Symptom != "" || report.Code == reason.RevertFailed {
		e.Cures, e.Persisted = 0, report.Down.Undo == wire.UndoDidNotHelp
	}
	return e
}

// soakFailed records that a host which is back in rotation has failed its order. Only released agents do that.
func (t *turn) soakFailed(r *rollout.Rollout, seen *inventory.HostStatus, h *state.Host, m state.Move) bool {
	report := &seen.Report
	failedOrder := !h.Act.CalledOff && report.Phase == wire.PhaseFailed && report.Nonce == h.Act.Nonce
	undoesAnyway := r.Undoing[seen.ID] || r.Phase == rollout.PhaseReverting
	if !failedOrder || undoesAnyway {
		return false
	}
	if report.UpdateResult == nil && m.To != rollout.Failed { // a live patch has failed, not the update
		return false
	}
	result := t.resultOf(r, h, report)
	return result != nil && t.accuse(r, seen, h, result, said(report))
}

// cutSoakFailed is soakFailed for a host whose lease has passed to a live patch.
func (t *turn) cutSoakFailed(seen *inventory.HostStatus, h *state.Host) bool {
	result := seen.Report.UpdateResult
	if result == nil || len(result.LeftOut) == 0 {
		return false
	}
	r := t.State.CutSoak(h)
	if r == nil || seen.Report.Generation < h.Generation || hasRevert(r, seen.ID) {
		return false
	}
	updated := h.SeenBy(r.ID)
	updated.Act = new(h.InstallOf(r.ID).Act(r.Policy.Packages.Then))
	return t.accuse(r, seen, &updated, result, result.LeftOut[0].Detail)
}

// accuse records a trouble with the installed updates that a result names, and reports whether that is news.
func (t *turn) accuse(r *rollout.Rollout, seen *inventory.HostStatus, h *state.Host, result *wire.UpdateResult, why string) bool {
	kept := h.InstallOf(r.ID)
	recorded := h.Trouble != nil && (h.Trouble.Final || h.Trouble.Tested())
	if kept == nil || recorded {
		return false
	}
	// The result also repeats the culprits that the host found before it returned to rotation.
	installed := kept.Pick.In(r.AllSets()).Releases()
	for _, f := range t.outcome(r, seen, h, result).Findings {
		suspects := slices.DeleteFunc(f.Releases, func(x packages.Release) bool { return !slices.Contains(installed, x) })
		if f.Accuses() && len(suspects) > 0 {
			x := t.trouble(r, seen, h, f.Evidence.Symptom, cmp.Or(f.Detail, why), suspects, false)
			x.Final = true
			t.event(state.UpdateEvent{Kind: state.TroubleNoted, Rollout: r.ID, Host: seen.ID, Trouble: x})
			return true
		}
	}
	return false
}

// undoEnded places a host that has undone updates although its rollout goes on.
func (t *turn) undoEnded(r *rollout.Rollout, seen *inventory.HostStatus, h *state.Host, m state.Move) bool {
	x, order := h.InstallOf(r.ID), h.Act.Packages
	result := seen.Report.UpdateResult
	reportsPersisted := result != nil && result.Persisted
	downAfterTest := h.Trouble.TestedIn(r.ID) && seen.Report.Down.Symptom != ""
	m.Persisted = reportsPersisted || downAfterTest
	var stays []packages.Release
	if m.To == rollout.Reverted {
		stays = staying(r, h, result)
	}
	var rest packages.Pick
	if x != nil && order.Only != "" {
		rest = x.Pick.In(r.AllSets()).Without(func(e packages.Entry) bool { return order.Names(e.Release.Source()) })
	}
	switch {
	case x == nil:
		return false
	case m.Broke: // it has all its updates again
		m.To, m.Code, m.Booted, m.Firmware, m.Outcome = rollout.Soaking, "", nil, state.FirmwareBoot{}, &state.Outcome{Kept: x.Pick}
	case rest != "": // it can still undo those, even if this undo has failed
		m.To, m.Booted, m.Firmware, m.Outcome = rollout.Soaking, nil, state.FirmwareBoot{}, &state.Outcome{Kept: rest}
	case order.Only != "" && m.To == rollout.Reverted, r.Phase.Ending():
	default: // it gets the innocent updates again, or is shown as not reverted, and holds nobody
		m.To, m.Live, m.Outcome = rollout.Waiting, t.restores(h, seen.Report.Kernel), &state.Outcome{}
	}
	if m.Outcome == nil && stays == nil && !m.Persisted {
		return false
	}
	m.Outcome = cmp.Or(m.Outcome, &state.Outcome{})
	m.Outcome.Stays, m.Outcome.WhyStays = stays, whyStays(stays, result)
	t.move(seen, m)
	return true
}

// ingestAside ends the wait of a host that was set aside once it has other updates pending, or is no longer down.
func (t *turn) ingestAside(seen *inventory.HostStatus, h *state.Host) bool {
	waitsAside := h != nil && h.Aside != nil && !h.Phase.Acting()
	if !waitsAside || seen.Restored {
		return false
	}
	digest := seen.Report.Updates.Digest
	hasOtherUpdates := digest != "" && digest != h.Aside.List
	if !hasOtherUpdates && !t.recovered(seen, h) {
		return false
	}
	kind := state.AsideCleared
	if t.stillLacksSpace(seen, h.Aside) {
		if h.Aside.Retry.IsZero() {
			return false
		}
		kind = state.RetryDue
	}
	t.event(state.UpdateEvent{Kind: kind, Host: seen.ID})
	return true
}

// stillLacksSpace reports whether a host still needs an update that it had no room for. Other versions
// on offer free no space, so the fault stays on record until the next try.
func (t *turn) stillLacksSpace(seen *inventory.HostStatus, a *state.Aside) bool {
	l := t.Inventory.Updates.Dated(seen.Report.Updates.Digest)
	if a.Code != reason.PackageNoSpace || l.List == nil {
		return false
	}
	for i := range l.Updates {
		if u := &l.Updates[i]; u.Installed != "" && !u.Held && !l.NeededSince[i].After(a.Since) {
			return true
		}
	}
	return false
}

// ingestReturn follows a host that was given up during its order, and has finished it since. After the
// rollout's revert the host undoes the order. Before, it is noted for a revert that does not reach it.
func (t *turn) ingestReturn(seen *inventory.HostStatus, h *state.Host) bool {
	if !failedInstall(h) {
		return false
	}
	r, report := t.State.Rollout(h.Rollout), &seen.Report
	changedNothing := report.UpdateResult != nil && !report.UpdateResult.Changed
	hasUpdates := settled(report.Phase) && h.NeedsWayBack(h.Phase, *report) && !changedNothing
	switch {
	case r.Undoing[seen.ID] || !hasUpdates:
		return false
	case r.Phase == rollout.PhaseReverted:
		t.event(state.UpdateEvent{Kind: state.UndoDue, Rollout: r.ID, Host: seen.ID})
	case r.Phase != rollout.PhaseReverting && givenUp(r, seen, h):
		t.event(state.UpdateEvent{Kind: state.Stranded, Rollout: r.ID, Host: seen.ID})
	default:
		return false
	}
	return true
}

// givenUp reports whether a rollout has lost a host during its install order, and has no record of what it installed.
// A released agent also fails without such a record when it has undone the order itself.
func givenUp(r *rollout.Rollout, seen *inventory.HostStatus, h *state.Host) bool {
	if !failedInstall(h) || h.Rollout != r.ID || h.InstallOf(r.ID) != nil {
		return false
	}
	return seen.Report.Protocol >= wire.UpdatesProtocol || r.CrashedHost(seen.ID)
}

// failedInstall reports whether a host's last order was to install updates, and counts as failed. h may be nil.
func failedInstall(h *state.Host) bool {
	if h == nil || h.Act == nil {
		return false
	}
	return h.Phase == rollout.Failed && h.Act.Pick != ""
}

// strandAbsent notes the hosts that were given up and have not ended their order, before a rollout
// with a revert expires. It reports whether there are any.
func (t *turn) strandAbsent(r *rollout.Rollout) (found bool) {
	if r.Phase != rollout.PhaseReverted && len(r.Withdrawn) == 0 {
		return false
	}
	for _, x := range t.Index.All() {
		if phase := x.Status.Report.Phase; givenUp(r, x.Status, x.Decided) && !settled(phase) && !gaveUp(phase) {
			found = true
			if !t.full() {
				t.event(state.UpdateEvent{Kind: state.Stranded, Rollout: r.ID, Host: x.Status.ID})
			}
		}
	}
	return found
}
