package index

import (
	"slices"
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
	builds int
	// discarded is Index.Given of the last discarded index that had admitted hosts.
	discarded uint64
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
	// reads is set by View.Read.
	reads bool
}

// At brings the index up to date, and returns the moment for a decision. Time never runs backwards in the log.
func (v *View) At(s *state.State, now time.Time) *Moment {
	t, _ := v.Step(s, now, unlimited())
	return t
}

// Step is At with limited work. If that is not enough, it returns false, and the next call continues.
func (v *View) Step(s *state.State, now time.Time, work *Work) (*Moment, bool) {
	now = s.NextRecord(now).At
	if !v.follow(s, now, work) {
		return nil, false
	}
	return &Moment{State: s, Inventory: v.Inventory, Index: v.index, Now: now}, true
}

// maxLag is how much later than its last update the index may be read.
const maxLag = 2 * time.Second

// Read returns the moment for a query, and changes nothing that a decision reads. If the index is not up to date,
// or holds admissions that the state lacks, it builds a private one, which visits all hosts. A server avoids that with control.Prepare.
func (v *View) Read(s *state.State, now time.Time) *Moment {
	now = s.NextRecord(now).At
	m, b := v.index, v.basisAt(s, now)
	current := m.validFor(s, b) && m.seq == s.Seq() && len(m.Hosts) == len(v.Slots()) && !v.HasNews() && now.Sub(m.at) < maxLag
	if !current {
		own, faults := *v.Inventory, v.Faults
		own.Pulses = slices.Clone(own.Pulses)
		faults.Begin(StageTracking)
		m = newIndex(s, &own, &faults, b)
		m.private = true
		m.complete(now, unlimited())
	}
	return &Moment{State: s, Inventory: v.Inventory, Index: m, Now: now, reads: true}
}

// Builds returns how often the index has been started anew.
func (v *View) Builds() int { return v.builds }

// Admitting reports whether the planners count admissions that the state does not have yet.
// An update of the index before they are applied starts it anew.
func (v *View) Admitting(s *state.State) bool { return v.index != nil && v.index.Given > s.Seq() }

// MayLackAdmissions reports whether a record that is not applied yet may admit hosts that the planners do not count.
func (v *View) MayLackAdmissions(s *state.State) bool { return v.discarded > s.Seq() }

// Last is now as the last turn left it, nil if there was none.
func (v *View) Last(s *state.State, now time.Time) *Moment {
	if v.index == nil || v.index.state != s || v.index.at.IsZero() || v.HasLeft() {
		return nil
	}
	return &Moment{State: s, Inventory: v.Inventory, Index: v.index, Now: now}
}

// Planner is the planner of a rollout.
func (t *Moment) Planner(r *rollout.Rollout) *Planner { return t.planner(r, false) }

// WayBack is the planner of a rollout's way back.
func (t *Moment) WayBack(r *rollout.Rollout) *Planner { return t.planner(r, true) }

func (t *Moment) planner(r *rollout.Rollout, back bool) *Planner {
	if t.reads {
		return t.Index.plannerToRead(r, back, t.Now)
	}
	return t.Index.planner(r, back, t.Now, unlimited())
}

// Plan works on the planner of a rollout or of its revert, and reports whether that is ready.
func (t *Moment) Plan(r *rollout.Rollout, back bool, work *Work) bool {
	return t.Index.planner(r, back, t.Now, work) != nil
}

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
	for i, x := range t.Index.All() {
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
