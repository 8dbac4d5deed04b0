package index

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// View is an inventory with what was made of it in earlier turns.
type View struct {
	*inventory.Inventory
	// Faults outlive the index.
	Faults Faults
	index  *Index
}

// NewView is a view of nothing.
func NewView() *View { return &View{Inventory: inventory.NewInventory()} }

// Moment is all that is known at one time. Nothing in it changes until the next
// record is applied, or a host is heard.
type Moment struct {
	State     *state.State
	Inventory *inventory.Inventory
	Index     *Index
	Now       time.Time
}

// At is the moment of now. Time never runs backwards in the log.
func (v *View) At(s *state.State, now time.Time) *Moment {
	now = s.NextRecord(now).At
	return &Moment{s, v.Inventory, v.follow(s, now), now}
}

// Last is now as the last turn left it, nil if there was none.
func (v *View) Last(s *state.State, now time.Time) *Moment {
	if v.index == nil || v.index.state != s {
		return nil
	}
	return &Moment{s, v.Inventory, v.index, now}
}

// Planner is the planner of a rollout.
func (t *Moment) Planner(r *rollout.Rollout) *Planner { return t.Index.planner(r, false, t.Now) }

// WayBack is the planner of a rollout's way back.
func (t *Moment) WayBack(r *rollout.Rollout) *Planner { return t.Index.planner(r, true, t.Now) }

// Facts are what the gate judges, with hosts by their names.
func (t *Moment) Facts(r *rollout.Rollout) gate.Facts {
	f := r.Facts(t.Now)
	f.Name, f.Anew, f.Wider = t.Inventory.Name, t.Inventory.Anew, r.PaysDebt() && r.Policy.Target.Name == "" // a failed boot of the same kernel condemns the live patch
	if len(f.Crashed) > 0 || f.Boots != nil && len(f.Boots.Early) > 1 {
		f.Elsewhere = t.elsewhere(r, f)
	}
	f.Metrics, f.Resources = t.metrics(r), t.resources(r)
	f.Reboots = f.Reboots.Without(func(c gate.Crash) bool { // its owner knows where one is that was revoked
		h := t.Inventory.Host(c.Host)
		return h == nil || h.Report.Going == "" || h.Heard.After(c.At) // it was there again: its reboot was called off
	})
	return f
}

// Unmeasured says that the metrics of a running rollout have been asked for and not answered: it neither
// takes hosts nor ends waves.
func (t *Moment) Unmeasured(r *rollout.Rollout) bool {
	return r.Phase == rollout.PhaseRunning && t.Inventory.Metrics != nil && len(t.Inventory.Metrics[r.ID]) != len(r.Policy.Gate.Metrics)
}

// metrics are what is known of the policy's. The store is asked beside the turns, and has a
// while for its first answer.
func (t *Moment) metrics(r *rollout.Rollout) []gate.Metric {
	known, want := t.Inventory.Metrics[r.ID], len(r.Policy.Gate.Metrics)
	switch {
	case len(known) == want || t.Inventory.Metrics == nil:
		return known
	case t.Now.Sub(state.Later(r.Started, t.Inventory.ListensSince)) < time.Minute: // see Unmeasured
		return nil
	}
	unknown := make([]gate.Metric, want)
	for i := range unknown {
		unknown[i].Unknown = "the query has not been answered yet"
	}
	return unknown
}

// Some names a few of the hosts.
func (t *Moment) Some(ids []fleet.HostID) string { return gate.Some(ids, t.Inventory.Name) }

// ControlUntil is until when wave i is kept back as the arm to compare with:
// the zero time if it is no such wave, or the evidence is enough.
func (t *Moment) ControlUntil(r *rollout.Rollout, i int) time.Time {
	if !r.Policy.Waves[i].Control || gate.Decide(r.Policy.Gate, t.Facts(r)).Level == gate.LevelGo {
		return time.Time{}
	}
	return r.Started.Add(r.Policy.Gate.Control.By)
}

// Unheard says that a host of the rollout has not been heard since the caller
// listens and is not silent yet: what became of it there nobody can say.
// The same holds for an open wave whose hosts have all departed.
func (t *Moment) Unheard(r *rollout.Rollout) bool {
	if r.Phase == rollout.PhaseRunning && t.awaitsReplacement(r) {
		return true
	}
	if t.Inventory.ListensSince.IsZero() || t.Now.Sub(t.Inventory.ListensSince) > r.Policy.Timeouts.Silent {
		return false
	}
	for i := range t.Index.Hosts {
		x := &t.Index.Hosts[i]
		reported := !x.Unheard && t.Inventory.Pulses[i].Heard != 0 // saves reading the host
		if reported || x.Decided == nil || x.Decided.Rollout != r.ID {
			continue
		}
		if x.Unheard && !inventory.Quiet(r, x.Status, t.Now) || t.Inventory.AwaitsReport(r, x.Status, t.Now) {
			if phase := r.HostPhase(x.Decided.Phase, x.Decided.Wave); phase.Acting() || phase.Exposed() {
				return true
			}
		}
	}
	return false
}
