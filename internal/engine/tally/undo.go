package tally

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Undo is the progress of a revert over the hosts that had the change. Its fields are those of api.RolloutUndo.
type Undo struct {
	Done       int      `json:"done"`
	Total      int      `json:"total"`
	Failed     int      `json:"failed,omitempty"`
	Offline    int      `json:"offline,omitempty"`
	Packages   []string `json:"packages,omitempty"`
	Active     bool     `json:"active"`
	Stop       string   `json:"stop,omitempty"`
	StopReason string   `json:"stop_reason,omitempty"`
	Keep       []string `json:"keep,omitempty"`
	Reverting  int      `json:"reverting,omitempty"`
}

// UndoOf returns the progress of a rollout's revert, or else that of the latest revert of single updates, or nil.
func UndoOf(t *index.Moment, r *rollout.Rollout) (u *Undo) {
	switch {
	case r.Phase == rollout.PhaseReverting || r.Phase == rollout.PhaseReverted, r.Back.Whole:
		u = wholeUndo(t, r)
	case len(r.Undo.Releases) > 0:
		u = namedUndo(t, r)
	default:
		return nil
	}
	switch broken := eligible.StopsRevert(t.State, t.Inventory, r); {
	case r.Back.CalledOff != "":
		u.Stop, u.StopReason = UndoCalledOff, r.Back.CalledOff
	case !r.TakesBack():
	case r.Back.Paused != "":
		u.Stop, u.StopReason = UndoPaused, r.Back.Paused
	case len(broken) > 0:
		u.Stop, u.StopReason = UndoHeld, "it has broken "+t.Some(broken)
	}
	if u.Stop == "" {
		u.Keep = nil
	}
	return u
}

// The values of Undo.Stop.
const (
	UndoPaused    = "paused"
	UndoHeld      = "held"
	UndoCalledOff = "called-off"
)

// maxKeep limits Undo.Keep.
const maxKeep = 10

// keeps counts a host that still has the change.
func (u *Undo) keeps(r *rollout.Rollout, x *index.Host) {
	u.Total++
	if x.Decided.In(r.ID).Phase == rollout.Reverting {
		u.Reverting++
	} else if len(u.Keep) < maxKeep {
		u.Keep = append(u.Keep, x.Status.Name)
	}
}

func wholeUndo(t *index.Moment, r *rollout.Rollout) *Undo {
	u := &Undo{Active: r.Phase == rollout.PhaseReverting}
	for i := range r.Waves {
		u.Done += r.History(i)[rollout.Reverted]
	}
	for _, x := range t.Index.All() {
		h := x.Decided
		if h == nil || h.Gone != "" {
			continue
		}
		place := h.In(r.ID)
		switch {
		case place.Phase == rollout.Reverted:
		case h.FailedRevert != nil && h.FailedRevert.Rollout == r.ID, place.Phase == rollout.Failed && place.Act != nil && place.Act.WayBack:
			u.Failed++
		case place.Phase.Acting(), u.Active && place.Leased && index.GoesBack(r.Phase, place.Phase, h, x.Status.Report):
			u.keeps(r, x)
		case !place.Phase.Exposed():
		case h.InstallOf(r.ID) != nil && h.InstallOf(r.ID).Pick == "": // later updates have replaced all of its own
		case h.InstallOf(r.ID) != nil:
			u.keeps(r, x)
			u.Offline += oneIf(inventory.Quiet(r, x.Status, t.Now))
		case len(r.Bundles) > 0 && place.Act == nil && !slices.Contains(r.Bundles, h.Live): // it has lost the live patch under a later order
			u.Done++
		case t.State.Stands(h, place, &x.Status.Report):
			u.keeps(r, x)
		}
	}
	u.Total += u.Done + u.Failed
	return u
}

func namedUndo(t *index.Moment, r *rollout.Rollout) *Undo {
	u := &Undo{Done: r.Undo.Done, Failed: r.Undo.Failed, Total: r.Undo.Done + r.Undo.Failed}
	for _, release := range r.Undo.Releases {
		u.Packages = append(u.Packages, string(release))
	}
	calledOff := r.Back.CalledOff != ""
	if len(r.Undoing)+r.Count(rollout.Reverting) == 0 && !calledOff {
		return u
	}
	concerned := map[packages.Pick]bool{}
	for _, x := range t.Index.All() {
		_, queued := r.Undoing[x.Status.ID]
		install, pending := x.Decided.InstallOf(r.ID), queued || calledOff || x.Decided.In(r.ID).Phase == rollout.Reverting
		if install == nil || !pending || x.Decided.Gone != "" || x.Decided.SkipsRevert(r) {
			continue
		}
		if _, known := concerned[install.Pick]; !known {
			concerned[install.Pick] = r.Undo.Concerns(install.Pick.In(r.AllSets()).Releases())
		}
		if concerned[install.Pick] {
			u.keeps(r, x)
			u.Offline += oneIf(queued && inventory.Quiet(r, x.Status, t.Now))
		}
	}
	u.Active = !calledOff && u.Done+u.Failed+u.Offline < u.Total
	return u
}
