package view

import (
	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Subset is the hosts behind one of a rollout's figures. The figures do not follow the stages: they
// leave out the hosts that the target does not apply to, and count those that had it already.
type Subset string

// The subsets, for Hosts, Have, Crashed, Change.Total and Change.Done of api.Rollout.
const (
	Targeted Subset = "targeted"
	Having   Subset = "have"
	Crashed  Subset = "crashed"
	Needing  Subset = "needing"
	Brought  Subset = "changed"
)

// Label describes the hosts. It returns "" for an unknown subset.
func (s Subset) Label() string {
	return map[Subset]string{Targeted: "hosts that the change applies to", Having: "hosts that have the change", Crashed: "hosts that crashed",
		Needing: "hosts that needed the change", Brought: "hosts that the rollout has changed"}[s]
}

// in returns a function that reports whether a host is in a subset. An unknown subset has all hosts.
func (x Roster) in(s Subset) func(api.RolloutHost) bool {
	switch r := x.Rollout; {
	case s == Needing || s == Brought:
		counts, has := x.in(Targeted), x.in(Having)
		return func(m api.RolloutHost) bool {
			if !has(m) {
				return s == Needing && counts(m)
			}
			return rollout.HostPhase(m.Phase).Exposed() || x.State.Decided(fleet.HostID(m.ID)).In(r.ID).Phase.Exposed()
		}
	case s == Crashed:
		crashed := map[string]bool{}
		for _, c := range r.Crashed {
			crashed[string(c.Host)] = true
		}
		return func(m api.RolloutHost) bool { return crashed[m.ID] }
	case s == Having && r.Phase.Ending():
		return func(m api.RolloutHost) bool {
			return rollout.HostPhase(m.Phase).Exposed() || reason.Code(m.Code) == reason.AlreadyApplied
		}
	case (s == Having || s == Targeted) && !r.Phase.Ending():
		progress := tally.Progress(x.View.Read(x.State, x.Now), r)
		return func(m api.RolloutHost) bool {
			i, placed := x.View.Place(fleet.HostID(m.ID))
			if !placed {
				return false
			}
			counts, has := progress(i)
			return has || counts && s == Targeted
		}
	}
	return func(api.RolloutHost) bool { return true }
}
