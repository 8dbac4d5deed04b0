package control

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// admitting returns the rollouts in the order in which they get hosts: emergencies, then the oldest.
// A complete rollout waits for a newer one of the same part, so that a late host gets only the newest
// version. The reboots of a feed policy come last, because their deadline is weeks away.
func (t *turn) admitting() []*rollout.Rollout {
	var all []*rollout.Rollout
	for _, r := range slices.Backward(t.State.Active()) {
		at := 0
		if r.Phase == rollout.PhaseComplete {
			part := state.PartOf(r.Policy.Target)
			for i, newer := range all {
				if newer.Policy.Target.Action == r.Policy.Target.Action && part.Same(state.PartOf(newer.Policy.Target)) {
					at = i + 1
				}
			}
		}
		all = slices.Insert(all, at, r)
	}
	rank := func(r *rollout.Rollout) int {
		switch {
		case r.Feed != nil && r.Feed.Reboots:
			return 2
		case r.Policy.Urgency == policy.Emergency:
			return 0
		}
		return 1
	}
	slices.SortStableFunc(all, func(a, b *rollout.Rollout) int { return rank(a) - rank(b) })
	return all
}

// admit lets hosts start.
func (t *turn) admit() {
	for r := range t.faults.Each(t.admitting()) {
		if t.Closed(r) != "" || t.Index.Idle(r) {
			continue
		}
		if len(r.Sets) > 0 && !t.Inventory.Board.PackagesTurn(t.Now) {
			continue
		}
		for w := range r.Waves {
			if wave, open := index.AdmittingWave(r, w); open && wave == w {
				t.admitWave(r, w)
			}
		}
		if !t.rec.Empty() {
			return // the next rollout plans on what this one took
		}
	}
}

// admitWave starts the hosts that the terms find fit and the limits allow.
func (t *turn) admitWave(r *rollout.Rollout, w int) {
	p := t.Planner(r)
	for _, i := range p.Next(w, t.Now, min(maxHosts-t.hosts, t.BatchRoom(r, p, w))) {
		t.Index.Given = t.rec.Seq
		if m := p.Tasks[i].Admission(r, w, t.Index.Hosts[i].Decided); !t.hasCanary(r, m) && !t.sharesTrial(m) {
			if p.Tasks[i].IsSample(t.State, r.Policy, t.Index.Hosts[i].Status) {
				m.Act = new(*m.Act) // hosts share the task's order
				m.Act.Sample = true
			}
			if t.confirmsAlone(r, i, m.Trial) {
				m.Act = new(*m.Act)
				m.Act.Confirm = true
			}
			t.move(t.Index.Hosts[i].Status, m)
		}
	}
}

// confirmsAlone reports whether canary i may install a culprit a second time, because no other host of the rollout can
// confirm its fault. That is a second outage, so no member of a quorum or pair may. A retry is the second time already.
func (t *turn) confirmsAlone(r *rollout.Rollout, i int32, trial []packages.Release) bool {
	x := &t.Index.Hosts[i]
	disputed := func(release packages.Release) bool {
		return t.State.Updates.Of(release).For(r).Disputed() || x.Decided.Rejection(release) != nil
	}
	if len(trial) == 0 || slices.ContainsFunc(trial, disputed) || slices.ContainsFunc(trial, t.hasSecondOpinion) || r.Policy.Guards(t.State.Limits(), x.Status.Labels) {
		return false
	}
	lacks := map[*packages.List]bool{}
	return !t.Index.Any(func(other *index.Host) bool {
		seen := other.Status
		if seen == x.Status || seen.Observes() || inventory.Quiet(r, seen, t.Now) || !r.Policy.Select.Matches(seen.Labels) {
			return false
		}
		l := t.Inventory.Updates.List(seen.Report.Updates.Digest)
		if _, known := lacks[l]; !known {
			lacks[l] = eligible.Lacks(l, trial...)
		}
		return lacks[l]
	})
}

// hasCanary says that a host has to wait, as another of this record is the first ever to
// run the live patch, after the waves. The planners begin anew with its trial.
func (t *turn) hasCanary(r *rollout.Rollout, m state.Move) bool {
	if _, ever := t.State.Trials[m.Live]; ever || m.Live == "" || m.Act != nil || r.Phase != rollout.PhaseComplete {
		return false
	}
	return slices.ContainsFunc(t.rec.Moves, func(o state.Move) bool { return o.Live == m.Live })
}
