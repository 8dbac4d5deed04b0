package state

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// updatesVersion is the first record version in which each update of a set is treated separately.
const updatesVersion = 7

// Outcome is what came of a package order that did not simply install all of its pick.
type Outcome struct {
	// Kept is what the host has of the order now, or "" for nothing.
	Kept packages.Pick `json:"kept,omitempty"`
	// Findings say why it does not have the rest. Their Host is empty.
	Findings []rollout.Finding `json:"findings,omitempty"`
	// Claims are the updates that the findings count against.
	Claims []packages.Release `json:"claims,omitempty"`
	// OwnChecks are the updates with which the host failed only the policy's checks.
	OwnChecks []packages.Release `json:"own_checks,omitempty"`
	// Stays are the reverted updates that an undo has left, because they are irreversible.
	Stays []packages.Release `json:"stays,omitempty"`
	// WhyStays is the host's reason for that.
	WhyStays string `json:"why_stays,omitempty"`
	// Aside is set if the host is not tried again at once.
	Aside *Aside `json:"aside,omitempty"`
	// ChecksFailed is set if the policy's checks failed before the change. An order of any kind can end so.
	ChecksFailed bool `json:"checks_failed,omitempty"`
	// Unrepaired is set if they fail afterwards too, and the order was to repair them.
	Unrepaired bool `json:"unrepaired,omitempty"`
}

// UpdateEvent is a step of a package rollout that moves no host to another phase.
type UpdateEvent struct {
	Kind    UpdateEventKind  `json:"kind"`
	Rollout string           `json:"rollout,omitempty"`
	Host    fleet.HostID     `json:"host,omitempty"`
	Release packages.Release `json:"release,omitempty"`
	Reason  string           `json:"reason,omitempty"`
	Outcome *Outcome         `json:"outcome,omitempty"`
	// Retest is set for SoakFailed if Host stays the canary of the updates that it does not accuse.
	Retest bool `json:"retest,omitempty"`
	// Platform is that of the proven sets, for ProofStopped and ProofResumed.
	Platform packages.Platform `json:"platform,omitzero"`
	// Local is set for UpdateBlocked if the block binds only the hosts of Rollout.
	Local bool `json:"local,omitempty"`
	// Count is set for ProofCounted.
	Count *ProofCount `json:"count,omitempty"`
	// Rank and Shard are set for BlockAdopted.
	Rank  BlockRank `json:"rank,omitempty"`
	Shard string    `json:"shard,omitempty"`
	// Ruling is that of the block, for UpdateBlocked, BlockAdopted and BlockReviewed. Select is the scope of a local block that is reviewed.
	Ruling *verdict.Ruling `json:"ruling,omitempty"`
	Select string          `json:"select,omitempty"`
	// Trouble is set for TroubleNoted and UndoTried, and Inquiry for InquirySet and InquiryClosed.
	Trouble *Trouble         `json:"trouble,omitempty"`
	Inquiry *rollout.Inquiry `json:"inquiry,omitempty"`
	// Hint is set for HintNoted, HintHolds and HintReleased.
	Hint *rollout.Hint `json:"hint,omitempty"`
}

// monitored returns the hosts whose Desired or ControlChecks the event may change.
func (e UpdateEvent) monitored() []fleet.HostID {
	switch {
	case e.Inquiry != nil:
		return e.Inquiry.Controls
	case e.Kind == TroubleNoted && e.Trouble != nil && e.Trouble.Final, e.Kind == UndoJudged, e.Kind == HostRejoined:
		return []fleet.HostID{e.Host}
	}
	return nil
}

// UpdateEventKind says what an UpdateEvent does.
type UpdateEventKind string

// The kinds of UpdateEvent.
const (
	CanaryPassed  UpdateEventKind = "canary-passed"   // Host has soaked with its updates
	CanaryLost    UpdateEventKind = "canary-lost"     // Host cannot finish its soak, so another takes its place
	SoakFailed    UpdateEventKind = "soak-failed"     // before verdictsVersion: Host failed its checks in rotation, and has to undo its set
	UndoDue       UpdateEventKind = "undo-due"        // Host was given up, and has come back with the set of a reverted rollout
	UndoDropped   UpdateEventKind = "undo-dropped"    // Host no longer has the action that it was to undo
	Stranded      UpdateEventKind = "stranded"        // Host was given up, and may have all of its order
	UpdateBlocked UpdateEventKind = "update-blocked"  // Release is blocked
	BlockAdopted  UpdateEventKind = "block-adopted"   // Shard has blocked or unblocked Release
	HostDown      UpdateEventKind = "host-down"       // an order of any kind has left Host broken
	RetryDue      UpdateEventKind = "retry-due"       // Host was set aside, and may be tried again
	AsideCleared  UpdateEventKind = "aside-cleared"   // Host was set aside, but has other updates pending now
	ProofStopped  UpdateEventKind = "proof-stopped"   // no host of Rollout is online to run its updates
	ProofCounted  UpdateEventKind = "proof-counted"   // the hosts of Rollout on Platform were counted
	ProofResumed  UpdateEventKind = "proof-resumed"   // one is online again
	TroubleNoted  UpdateEventKind = "trouble-noted"   // Host has a lasting symptom
	TroubleEnded  UpdateEventKind = "trouble-ended"   // it has none any more
	InquirySet    UpdateEventKind = "inquiry-set"     // Inquiry begins or changes
	InquiryClosed UpdateEventKind = "inquiry-closed"  // it ends
	UndoTried     UpdateEventKind = "undo-tried"      // Host has to undo its set, to test Trouble
	UndoJudged    UpdateEventKind = "undo-judged"     // Outcome is what that has shown
	BlockReviewed UpdateEventKind = "block-reviewed"  // the block that an earlier release made of Release was only a suspicion
	OwnBlock      UpdateEventKind = "own-block"       // Host has blocked the updates of Outcome by itself
	OwnBlockEnded UpdateEventKind = "own-block-ended" // it no longer blocks Release
	HostRejoined  UpdateEventKind = "host-rejoined"   // Host gave up its place in Rollout, and is back with its updates
	RetryDropped  UpdateEventKind = "retry-dropped"   // Rollout needs no follow-up
	HintNoted     UpdateEventKind = "hint-noted"      // Host has reported Hint
	HintHolds     UpdateEventKind = "hint-holds"      // Hint begins to hold its suspects
	HintReleased  UpdateEventKind = "hint-released"   // that hold ends
)

func (s *State) applyUpdateEvent(e UpdateEvent, rec Record) error {
	switch e.Kind {
	case UpdateBlocked:
		s.blockConfirmed(e, rec.At)
		return nil
	case ProofCounted:
		s.applyCount(e, rec.At)
		return nil
	case BlockAdopted:
		s.adoptBlock(e, rec.At)
		return nil
	case ProofStopped, ProofResumed:
		s.setProofClock(e, rec.At)
		return nil
	case TroubleNoted, TroubleEnded, InquirySet, InquiryClosed, UndoTried, UndoJudged:
		return s.with(e.Rollout, func(r *rollout.Rollout) error { return s.applyTroubleEvent(r, e, rec) })
	case HintNoted, HintHolds, HintReleased:
		return s.with(e.Rollout, func(r *rollout.Rollout) error { return s.applyHint(r, e) })
	case BlockReviewed:
		return s.applyReview(e, rec.At)
	case OwnBlock:
		return s.with(e.Rollout, func(r *rollout.Rollout) error { return s.applyOwnBlock(r, e, rec) })
	case OwnBlockEnded:
		s.endOwnBlock(e)
		return nil
	case HostRejoined:
		return s.with(e.Rollout, func(r *rollout.Rollout) error { return s.rejoin(r, e.Host, rec) })
	case UndoDropped:
		return s.with(e.Rollout, func(r *rollout.Rollout) error {
			dropUndo(r, e.Host)
			return nil
		})
	case RetryDropped:
		return s.with(e.Rollout, func(r *rollout.Rollout) error {
			r.EndRetry(false)
			return nil
		})
	case HostDown:
		return s.noteDown(e, rec.At)
	case RetryDue:
		s.endWaits(e.Host, s.host(e.Host))
		return nil
	case AsideCleared:
		s.clearAside(e.Host, s.host(e.Host))
		return nil
	}
	return s.with(e.Rollout, func(r *rollout.Rollout) error {
		c, canary := r.TakeCanary(e.Host)
		s.invalidatePlans()
		switch {
		case e.Kind == CanaryPassed && canary:
			s.notePass(r, c, rec)
		case e.Kind == CanaryLost:
		case e.Kind == UndoDue:
			s.orderUndo(r, e.Host, true)
		case e.Kind == Stranded && s.host(e.Host).Act != nil:
			s.host(e.Host).strand(r, rec.At)
		case e.Kind == SoakFailed && e.Outcome != nil:
			for _, release := range e.Outcome.Claims {
				s.noteHealthy(r, release, -1, rec.At)
			}
			s.noteFindings(r, e.Host, e.Outcome, rec)
			if len(e.Outcome.Claims) == 0 {
				s.disproveFor(r, s.undoneUpdates(r))
			}
			s.orderUndo(r, e.Host, true)
			if c.Releases = without(c.Releases, func(x packages.Release) bool { return s.host(e.Host).Rejection(x) != nil }); e.Retest && c.Releases != nil {
				c.Until, c.Interrupted = time.Time{}, rec.At
				r.Canaries = append(r.Canaries, c)
			}
		default:
			return fmt.Errorf("update event %q of host %s in rollout %s: %w", e.Kind, e.Host, r.ID, rollout.ErrIllegal)
		}
		return nil
	})
}

// orderUndo queues a host for undoing its whole set, or the withdrawn updates, as the budgets allow.
func (s *State) orderUndo(r *rollout.Rollout, id fleet.HostID, whole bool) {
	if r.Undoing == nil {
		r.Undoing = map[fleet.HostID]bool{}
	}
	r.Undoing[id] = r.Undoing[id] || whole
	s.host(id)
}

func dropUndo(r *rollout.Rollout, id fleet.HostID) {
	if delete(r.Undoing, id); len(r.Undoing) == 0 {
		r.Undoing = nil
	}
}

func (s *State) noteFindings(r *rollout.Rollout, id fleet.HostID, o *Outcome, rec Record) {
	h := s.host(id)
	for _, f := range o.Findings {
		f.Host = id
		if Dropped(r, f) {
			h.noteDropped(r.ID, f)
		}
		if r.Note(f); !f.Accuses() {
			continue
		}
		h.reject(r.ID, f, rec)
		for _, release := range f.Releases {
			local := r.Limited || slices.Contains(o.OwnChecks, release)
			x := cmp.Or(h.Rejection(release), &Rejection{})
			if r.Origin != "" {
				x.Tester, x.Local = r.Tester(), local
			}
			switch claims := slices.Contains(o.Claims, release); {
			case claims && rec.Version < verdictsVersion:
				s.noteClaim(r, release, f, local, rec.At)
			case claims:
				s.noteWitness(r, release, f, x.Evidence, local, rec.At)
			}
			if rec.Version >= verdictsVersion && x.Evidence.NextTry(x.Tries-1) == verdict.NextRun {
				r.PlanRetry(rec.At, x.Tries)
			}
		}
	}
}

// updateMove applies what one Move means for the updates of its hosts.
type updateMove struct {
	s *State
	r *rollout.Rollout
	Move
	at       time.Time
	rec      Record
	releases map[packages.Pick][]packages.Release
}

// noteAdmission records what a package order brings into the rollout.
func (s *State) noteAdmission(r *rollout.Rollout, m Move) {
	if m.Carry != nil {
		r.Carried = append(slices.Clip(r.Carried), *m.Carry)
		s.invalidatePlans()
	}
	picked := m.Act.Pick.In(r.AllSets())
	if then := r.Policy.Packages.Then; then == packages.ThenReboot || then == packages.ThenRestartOrReboot {
		noteKernels(r, picked)
	}
	r.NoteUsed(picked.Index)
	for _, i := range picked.Sets { // the rollout of an earlier release has a set for each minor release
		r.NoteUsed(i)
	}
	r.Retry.Deferred = r.Retry.Deferred || m.Deferred
	for _, release := range m.Suspects {
		if !slices.Contains(r.Retry.Tried, release) {
			r.Retry.Tried = append(slices.Clip(r.Retry.Tried), release)
		}
	}
	if len(m.Trial) > 0 {
		r.TakeCanary(m.Hosts[0]) // its interrupted trial
		r.Canaries = append(slices.Clip(r.Canaries), rollout.Canary{Host: m.Hosts[0], Platform: picked.Platform, Releases: m.Trial, Peers: m.Act.Peers})
		s.invalidatePlans()
	}
}

// noteKernels records the kernels that a package order boots.
func noteKernels(r *rollout.Rollout, picked packages.Picked) {
	updates := picked.Releases()
	for _, e := range picked.Entries {
		if packages.BringsKernel(e.Name) && packages.KernelIn(e.Package) != "" && slices.Contains(updates, e.Release) {
			r.NoteKernel(packages.KernelIn(e.Package))
		}
	}
}

func (m *updateMove) releasesOf(pick packages.Pick) []packages.Release {
	releases, known := m.releases[pick]
	if !known {
		if m.releases == nil {
			m.releases = map[packages.Pick][]packages.Release{}
		}
		releases = pick.In(m.r.AllSets()).Releases()
		m.releases[pick] = releases
	}
	return releases
}

// livePatch stands for the order of a host that has no action.
var livePatch = &Act{Action: wire.ActionLive}

// apply follows a host that has moved. act is the order that it had before.
func (m *updateMove) apply(id fleet.HostID, h *Host, act *Act) {
	if m.To == rollout.Admitted {
		return
	}
	m.noteChecks(id, h)
	act = cmp.Or(act, livePatch)
	m.followRevert(id, act)
	failedOnWayBack := m.To == rollout.Failed && act.WayBack && !m.Gone
	if m.Broke || m.Code == reason.RevertFailed || failedOnWayBack {
		m.noteFailedRevert(h, act)
	} else if m.To == rollout.Soaking && h.FailedRevert.endsWith(act) {
		h.FailedRevert = nil
	}
	if act.Action != wire.ActionPackages {
		if m.To == rollout.Reverting && len(m.r.Sets) == 0 {
			dropUndo(m.r, id)
		}
		return
	}
	m.followTest(id, h, act)
	if m.Outcome != nil {
		if m.s.noteFindings(m.r, id, m.Outcome, m.rec); m.Outcome.Aside != nil {
			m.s.setAside(id, h, *m.Outcome.Aside, m.at)
		}
	}
	switch {
	case m.To == rollout.Reverting:
		dropUndo(m.r, id)
		if !slices.ContainsFunc(m.r.Canaries, func(c rollout.Canary) bool { return c.Host == id && !c.Interrupted.IsZero() }) {
			m.endTrial(id, nil)
		}
	case m.To.Acting():
	case act.WayBack:
		m.endUndo(id, h)
		m.noteStays(h)
	default:
		m.installed(id, h, act)
	}
}

// endsWith reports whether a finished order has replaced the change that the host could not revert.
// Package updates end source by source instead, in repairRevert. f may be nil.
func (f *FailedRevert) endsWith(act *Act) bool {
	return f != nil && f.Action == act.Action && len(f.Sources) == 0
}
func (m *updateMove) noteFailedRevert(h *Host, act *Act) {
	pick := act.Pick
	if x := h.InstallOf(m.r.ID); x != nil {
		pick = x.Pick
	}
	releases := m.releasesOf(pick)
	switch order := act.Packages; {
	case order.Only != "" && m.rec.Version >= separateUndosVersion:
		releases = without(releases, func(release packages.Release) bool { return !order.Names(release.Source()) })
	case order.Only != "":
		releases = h.WithdrawnOf(m.r, pick)
	}
	h.failRevert(FailedRevert{Rollout: m.r.ID, Reason: m.Reason, At: m.at, Action: act.Action, Returned: m.To == rollout.Soaking}, releases)
}

// noteStays flags a host that has undone all but its irreversible updates.
func (m *updateMove) noteStays(h *Host) {
	if m.Outcome == nil || len(m.Outcome.Stays) == 0 {
		return
	}
	var names []string
	for _, release := range m.Outcome.Stays {
		names = append(names, string(release))
	}
	why := "the host undid the rest, but keeps " + humanize.List(names, 5, len(names)) + ": " + cmp.Or(m.Outcome.WhyStays, "it has no copy of an old version")
	failedBefore := m.rec.Version >= separateUndosVersion && h.FailedUndoIn(m.r)
	h.failRevert(FailedRevert{Rollout: m.r.ID, Reason: why, At: m.at, Action: wire.ActionPackages, Returned: failedBefore}, m.Outcome.Stays)
}

// undone follows a host whose undo has ended.
func (m *updateMove) undone(id fleet.HostID, h *Host) {
	x := h.InstallOf(m.r.ID)
	dropUndo(m.r, id) // an operator may have named updates during the undo
	keepsOthers := m.To == rollout.Soaking && m.rec.Version >= separateUndosVersion
	switch {
	case x == nil:
	case m.revertFailed() && !keepsOthers:
		m.endTrial(id, nil)
		m.noteUndone(h, *x, nil)
		h.setInstall(Install{Rollout: x.Rollout, Set: x.Set, Lacks: reason.RevertFailed})
	case m.To == rollout.Soaking && m.Outcome != nil: // it keeps the rest, which a later revert can still undo
		rest := *x
		rest.Pick = one(m.Outcome.Kept)
		m.noteUndone(h, *x, m.releasesOf(rest.Pick))
		h.setInstall(rest)
		act := rest.Act(m.r.Policy.Packages.Then)
		act.CalledOff = true
		h.Generation++ // the undo leaves its order, which an agent accepts only as a new one
		if h.Act = &act; len(h.WithdrawnOf(m.r, rest.Pick)) > 0 {
			m.s.orderUndo(m.r, id, false)
		}
	default:
		if x.Stranded != "" && h.FailedRevert != nil && h.FailedRevert.Rollout == m.r.ID {
			h.repairRevert(m.releasesOf(x.Stranded))
		}
		m.noteUndone(h, *x, nil)
		h.dropInstall(m.r.ID)
	}
}

// noteUndone takes a host from those that run the updates of an install, except some that it keeps.
func (m *updateMove) noteUndone(h *Host, x Install, kept []packages.Release) {
	if m.rec.Version < verdictsVersion || x.Pick == "" {
		return
	}
	for _, release := range m.releasesOf(x.Pick) {
		if !slices.Contains(kept, release) && m.s.Updates.Of(release) != nil {
			h.recall(release)
			m.s.noteHealthy(m.r, release, -1, m.at)
			m.s.noteHealthyPeer(m.r, release, x.Peers, -1)
		}
	}
}

// installed follows a host whose install order has ended.
func (m *updateMove) installed(id fleet.HostID, h *Host, act *Act) {
	x := Install{Rollout: m.r.ID, Wave: m.Wave, Set: one(act.Packages.Set), Pick: one(act.Pick), Peers: one(act.Peers)}
	if o := m.Outcome; o != nil {
		if x.Pick = one(o.Kept); len(o.Findings) > 0 {
			x.Lacks = o.Findings[0].Code
		}
	}
	if m.To != rollout.Soaking {
		m.endTrial(id, nil)
		had := h.InstallOf(m.r.ID)
		h.dropInstall(m.r.ID)
		switch dropUndo(m.r, id); {
		case had != nil && m.To == rollout.Failed && !m.Gone:
			h.setInstall(Install{Rollout: x.Rollout, Set: x.Set, Lacks: reason.HostFailed, Stranded: cmp.Or(had.Pick, had.Stranded)})
			h.flagStranded(m.r, h.WithdrawnOf(m.r, had.Pick), m.at)
		case m.Code == reason.RevertFailed:
			h.setInstall(Install{Rollout: x.Rollout, Set: x.Set, Lacks: reason.RevertFailed})
		case m.Outcome != nil && m.Outcome.ChecksFailed, m.Code == reason.NotStarted:
		case m.To == rollout.Waiting && x.Lacks == "": // it needs nothing
			h.setInstall(Install{Rollout: x.Rollout, Set: x.Set})
			m.s.clearAside(id, h)
		}
		return
	}
	if act.Pick == "" { // an earlier release ordered the whole set
		return
	}
	kept := m.releasesOf(x.Pick)
	h.setInstall(x)
	if m.rec.Version >= verdictsVersion {
		h.keepRetried(kept)
		m.dropOverwritten(id, h, kept)
	} else {
		h.forgetFailures(kept)
	}
	h.repair(kept)
	m.s.clearAside(id, h)
	for _, release := range kept {
		m.s.noteHealthy(m.r, release, 1, m.at)
		if m.rec.Version >= verdictsVersion {
			m.s.noteHealthyPeer(m.r, release, x.Peers, 1)
		}
	}
	if m.endTrial(id, m.running(kept)); len(h.WithdrawnOf(m.r, x.Pick)) > 0 {
		m.s.orderUndo(m.r, id, false)
	}
}

// running returns those of a canary's installed updates that it tests.
func (m *updateMove) running(installed []packages.Release) []packages.Release {
	if len(m.NotRun) == 0 {
		return installed
	}
	return without(installed, func(release packages.Release) bool { return slices.Contains(m.NotRun, release) })
}

// endTrial starts the soak of a canary with the updates that it has kept, and frees the others.
func (m *updateMove) endTrial(id fleet.HostID, kept []packages.Release) {
	c, canary := m.r.TakeCanary(id)
	if !canary {
		return
	}
	m.s.invalidatePlans()
	if m.Outcome != nil {
		for _, f := range m.Outcome.Findings {
			for _, release := range f.Releases {
				if !f.Accuses() && slices.Contains(c.Releases, release) {
					if m.r.Missed == nil {
						m.r.Missed = map[packages.Release]int{}
					}
					m.r.Missed[release]++
				}
			}
		}
	}
	if c.Releases = without(c.Releases, func(release packages.Release) bool { return !slices.Contains(kept, release) }); c.Releases != nil {
		c.Until, c.Interrupted = m.at.Add(m.s.canarySoak(m.r, m.Wave, c)), time.Time{}
		m.r.Canaries = append(m.r.Canaries, c)
	}
}

// notePhase does what a new phase of a package rollout means for its updates.
func (s *State) notePhase(r *rollout.Rollout, to rollout.Phase, at time.Time) {
	switch {
	case to == r.Phase || len(r.Sets) == 0:
	case to == rollout.PhaseComplete:
		s.noteComplete(r, at)
	case to == rollout.PhaseReverting:
		r.Canaries, r.Undoing = nil, nil
		s.disprove(func(p *ProvenSet, _ packages.Entry) bool { return p.Rollout == r.ID })
		s.invalidatePlans()
	case to == rollout.PhaseAborted:
		r.Canaries = nil
		s.invalidatePlans()
	case to == rollout.PhaseReverted: // hosts that are offline undo their updates when they return
		for id, h := range s.hosts {
			if x := h.InstallOf(r.ID); x != nil && x.Pick != "" {
				s.orderUndo(r, id, true)
			} else if x != nil {
				h.flagStranded(r, x.Stranded.In(r.AllSets()).Releases(), at)
			}
		}
		s.invalidatePlans()
	}
}
