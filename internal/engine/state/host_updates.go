package state

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Aside is why package rollouts go on without a host. It is tried again at Retry, or when its list of updates changes.
type Aside struct {
	Rollout string      `json:"rollout"`
	Code    reason.Code `json:"code"`
	Reason  string      `json:"reason,omitempty"`
	// Missing is an update that the host's archives lack, if that is the cause. A newer version does not wait for Retry.
	Missing packages.Release `json:"missing,omitempty"`
	// List is the digest of the host's pending updates at that time.
	List string `json:"list,omitempty"`
	// Since is the first of the failures in a row, and Tries their number. Retry is zero once it has passed.
	Since time.Time `json:"since,omitzero"`
	Tries int       `json:"tries,omitempty"`
	Retry time.Time `json:"retry,omitzero"`
}

// Rejection is an update that failed on one host. Evidence decides whether a later run tries it there again.
type Rejection struct {
	Release packages.Release `json:"release"`
	Rollout string           `json:"rollout"`
	Code    reason.Code      `json:"code"`
	Reason  string           `json:"reason,omitempty"`
	Tries   int              `json:"tries,omitempty"`
	// Tester is that of the rollout. Local is set if the failure counts for no other.
	Tester string `json:"tester,omitempty"`
	Local  bool   `json:"local,omitempty"`
	// Evidence is that of all Tries, and At is the time of the last. Both are zero before log record version 9.
	Evidence verdict.Evidence `json:"evidence,omitzero"`
	At       time.Time        `json:"at,omitzero"`
	// Own is set if the host has blocked the update by itself. Only its administrator can lift that.
	Own bool `json:"own,omitempty"`
}

// Why returns the reason with its verdict, if it has one.
func (x *Rejection) Why() string {
	if x.At.IsZero() || x.Own {
		return x.Reason
	}
	return FirstLine(x.Reason) + "; " + x.Evidence.Summary(x.Tries-1)
}

// Rejection returns why an update failed on the host, or nil. The host may be nil.
func (h *Host) Rejection(release packages.Release) *Rejection {
	if h == nil {
		return nil
	}
	for i := range h.Rejected {
		if h.Rejected[i].Release == release {
			return &h.Rejected[i]
		}
	}
	return nil
}

// FailedRevert is a revert that a host could not carry out. It stays until an operator releases
// the host, or later changes have replaced what was to be reverted.
type FailedRevert struct {
	Rollout string      `json:"rollout"`
	Reason  string      `json:"reason,omitempty"`
	At      time.Time   `json:"at"`
	Action  wire.Action `json:"action,omitempty"`
	// Sources are the source packages that the host could not take back.
	Sources []string `json:"sources,omitempty"`
	// Returned is set if the host keeps its place in the rollout: it is healthy with the newer versions again, or has other updates left.
	Returned bool `json:"returned,omitempty"`
}

// Install is what a host has of one package rollout. It lasts as long as the rollout can be reverted.
type Install struct {
	Rollout string `json:"rollout"`
	Wave    int    `json:"wave,omitempty"`
	// Set is the digest by which the host knows the order.
	Set string `json:"set"`
	// Pick is the packages that the host kept and can undo, or "" for none. While there are some, Wave counts the host.
	Pick packages.Pick `json:"pick,omitempty"`
	// Peers is that of the order.
	Peers peers.Group `json:"peers,omitempty"`
	// Stranded is what a host had when it failed and left the count. Only the rollout that has the host can undo that.
	Stranded packages.Pick `json:"stranded,omitempty"`
	// Lacks is why it left others out, or "".
	Lacks reason.Code `json:"lacks,omitempty"`
}

// Act returns the order that made the Install.
func (x *Install) Act(then packages.Then) Act {
	return Act{Action: wire.ActionPackages, Packages: packages.Order{Set: x.Set, Then: then}, Pick: x.Pick}
}

// InstallOf returns what the host has of a rollout, or nil. The host may be nil.
func (h *Host) InstallOf(id string) *Install {
	if h == nil {
		return nil
	}
	for i := range h.Installs {
		if h.Installs[i].Rollout == id {
			return &h.Installs[i]
		}
	}
	return nil
}

// HasWholeSet reports whether a host has a rollout's set from an order that had no pick. The host may be nil.
func (h *Host) HasWholeSet(r *rollout.Rollout) bool {
	return h != nil && h.InstallOf(r.ID) == nil && h.In(r.ID).Phase.Exposed()
}

func (h *Host) setInstall(x Install) {
	h.Installs = slices.Clone(h.Installs)
	if old := h.InstallOf(x.Rollout); old != nil {
		*old = x
	} else {
		h.Installs = append(h.Installs, x)
	}
}

// expireUndo flags a host that was offline for as long as a rollout could be reverted.
func (h *Host) expireUndo(r *rollout.Rollout, whole bool, at time.Time) {
	x := h.InstallOf(r.ID)
	if x == nil || h.FailedUndoIn(r) {
		return
	}
	releases := h.WithdrawnOf(r, x.Pick)
	if whole {
		releases = x.Pick.In(r.AllSets()).Releases()
	}
	h.failRevert(FailedRevert{Rollout: r.ID, Reason: "the host could not start its revert before the rollout expired", At: at, Action: wire.ActionPackages}, releases)
}

// strand records that a failed host may have its whole order, and flags it if any of that is reverted.
func (h *Host) strand(r *rollout.Rollout, at time.Time) {
	h.setInstall(Install{Rollout: r.ID, Set: h.Act.Packages.Set, Lacks: reason.HostFailed, Stranded: h.Act.Pick})
	releases := h.WithdrawnOf(r, h.Act.Pick)
	if r.Phase == rollout.PhaseReverted {
		releases = h.Act.Pick.In(r.AllSets()).Releases()
	}
	h.flagStranded(r, releases, at)
}

// flagStranded flags a failed host that keeps reverted updates, if there are any.
func (h *Host) flagStranded(r *rollout.Rollout, releases []packages.Release, at time.Time) {
	if len(releases) > 0 {
		h.failRevert(FailedRevert{Rollout: r.ID, Reason: "the host had failed, so the revert did not reach it", At: at, Action: wire.ActionPackages}, releases)
	}
}

// failRevert flags a host that still has updates, or another change if there are none.
func (h *Host) failRevert(f FailedRevert, releases []packages.Release) {
	for _, release := range releases {
		f.Sources = append(f.Sources, release.Source())
	}
	if old := h.FailedRevert; old != nil && len(f.Sources) > 0 {
		f.Sources = slices.Compact(slices.Sorted(slices.Values(slices.Concat(f.Sources, old.Sources))))
	}
	h.FailedRevert = &f
}

func (h *Host) dropInstall(id string) {
	if h.InstallOf(id) != nil {
		h.Installs = without(h.Installs, func(x Install) bool { return x.Rollout == id })
	}
}

// without returns a copy of a list without some elements, or nil. Copies of a Host share the old list.
func without[T any](list []T, drop func(T) bool) []T {
	if list = slices.DeleteFunc(slices.Clone(list), drop); len(list) == 0 {
		return nil
	}
	return list
}

func (s *State) setAside(id fleet.HostID, h *Host, a Aside, at time.Time) {
	if a.Since, a.Tries = at, 1; h.Aside != nil {
		a.Since, a.Tries = h.Aside.Since, h.Aside.Tries+1
	}
	a.Retry = at.Add(rollout.RetryAfter(a.Tries))
	h.Aside = &a
	s.scheduleRetry(id, h)
}

func (s *State) clearAside(id fleet.HostID, h *Host) {
	h.Aside = nil
	s.scheduleRetry(id, h)
}

// NextRetry returns when the next host that was set aside may be tried again, or the zero time.
func (s *State) NextRetry() time.Time {
	if s.nextRetry.IsZero() {
		for _, at := range s.retries {
			if s.nextRetry.IsZero() || at.Before(s.nextRetry) {
				s.nextRetry = at
			}
		}
	}
	return s.nextRetry
}

// DueRetries returns the hosts that were set aside and may be tried again now, sorted.
func (s *State) DueRetries(now time.Time) (due []fleet.HostID) {
	if next := s.NextRetry(); next.IsZero() || next.After(now) {
		return nil
	}
	for id, at := range s.retries {
		if !at.After(now) {
			due = append(due, id)
		}
	}
	slices.Sort(due)
	return due
}

// maxRejected bounds the state of a host on which nothing installs.
const maxRejected = 500

func (h *Host) reject(id string, f rollout.Finding, rec Record) {
	for _, release := range f.Releases {
		x := Rejection{Release: release, Rollout: id, Code: f.Code, Reason: Clip(f.Detail, MaxClaim), Tries: 1}
		if rec.Version >= verdictsVersion {
			x.Evidence, x.At = f.Evidence, rec.At
		}
		if old := h.LastFailure(release); old != nil {
			x.Tries, x.Evidence = x.Tries+old.Tries, old.Evidence.Then(x.Evidence)
		}
		h.forgetRetried(release)
		h.Rejected = append(without(h.Rejected, func(old Rejection) bool { return old.Release == release }), x)
	}
	h.Rejected = h.Rejected[max(0, len(h.Rejected)-maxRejected):]
}

// LastFailure is Rejection, but also for an update that the host has installed again since.
func (h *Host) LastFailure(release packages.Release) *Rejection {
	for i := 0; h != nil && i < len(h.Retried); i++ {
		if h.Retried[i].Release == release {
			return &h.Retried[i]
		}
	}
	return h.Rejection(release)
}

// keepRetried moves the failures that some installed updates have ended to Retried: their own, and those of older
// versions. It forgets what Retried had of other versions. The failure of a newer version stands.
func (h *Host) keepRetried(installed []packages.Release) {
	if len(h.Retried)+len(h.Rejected) == 0 {
		return
	}
	ended := func(x Rejection) bool {
		return slices.ContainsFunc(installed, func(r packages.Release) bool {
			// The log does not have the host's format. Where the two orders differ, the failure stands.
			failed := x.Release.Version()
			return r.Source() == x.Release.Source() && max(packages.Deb.Compare(failed, r.Version()), packages.RPM.Compare(failed, r.Version())) <= 0
		})
	}
	again := without(h.Rejected, func(x Rejection) bool { return x.Own || !ended(x) })
	h.Retried = append(without(h.Retried, func(x Rejection) bool {
		return hasSource(installed, x.Release.Source()) && !slices.Contains(installed, x.Release)
	}), again...)
	h.Retried, h.Rejected = h.Retried[max(0, len(h.Retried)-maxRejected):], without(h.Rejected, ended)
}

// recall makes the failures of older versions stand again, once a host has undone an update.
func (h *Host) recall(undone packages.Release) {
	older := func(x Rejection) bool { return x.Release.Source() == undone.Source() && x.Release != undone }
	for _, x := range h.Retried {
		if older(x) && h.Rejection(x.Release) == nil {
			h.Rejected = append(slices.Clip(h.Rejected), x)
		}
	}
	h.Retried = without(h.Retried, older)
}

func (h *Host) forgetRetried(release packages.Release) {
	if len(h.Retried) > 0 {
		h.Retried = without(h.Retried, func(x Rejection) bool { return x.Release == release })
	}
}

// forgetFailures is keepRetried for the records before verdictsVersion.
func (h *Host) forgetFailures(installed []packages.Release) {
	if len(h.Rejected) > 0 {
		h.Rejected = without(h.Rejected, func(x Rejection) bool { return hasSource(installed, x.Release.Source()) })
	}
}

// repair forgets the dropped versions and failed reverts of the sources that a host has now updated.
func (h *Host) repair(installed []packages.Release) {
	if len(h.Dropped) > 0 {
		h.Dropped = without(h.Dropped, func(x Rejection) bool { return hasSource(installed, x.Release.Source()) })
	}
	h.repairRevert(installed)
}

// repairRevert forgets the failed revert of the sources that a host has now updated or taken back.
func (h *Host) repairRevert(changed []packages.Release) {
	if h.FailedRevert != nil && len(h.FailedRevert.Sources) > 0 {
		f := *h.FailedRevert
		if f.Sources, h.FailedRevert = without(f.Sources, func(source string) bool { return hasSource(changed, source) }), &f; f.Sources == nil {
			h.FailedRevert = nil
		}
	}
}

func hasSource(releases []packages.Release, source string) bool {
	return slices.ContainsFunc(releases, func(r packages.Release) bool { return r.Source() == source })
}
