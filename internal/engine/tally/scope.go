package tally

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// ScopeOf returns the scope to store in the record that aborts or reverts a rollout, naming at
// most limit hosts. It returns nil if the rollout has ended before.
func ScopeOf(s *state.State, v *inventory.Inventory, r *rollout.Rollout, limit int, now time.Time) *rollout.Scope {
	if r.Phase.Ending() {
		return nil
	}
	return survey(s, v, r, v.Hosts(), limit, now)
}

// survey returns the scope of a rollout among the given enrolled hosts.
func survey(s *state.State, v *inventory.Inventory, r *rollout.Rollout, hosts []fleet.HostID, limit int, now time.Time) *rollout.Scope {
	scope, goals, terms := &rollout.Scope{Crashed: r.CrashedHosts()}, plan.NewGoals(r.Policy), eligible.NewTerms(s, v, r, now)
	sample := map[fleet.HostID]bool{}
	for _, id := range r.Sample {
		sample[id] = true
	}
	for _, id := range hosts {
		seen, h := v.Host(id), s.Decided(id)
		m, admitted := Membership(r, id, h)
		if h != nil && h.Gone != "" || !admitted && !r.Policy.Select.Matches(seen.Labels) {
			continue
		}
		scope.Hosts++
		var blocker *eligible.Blocker
		if !admitted {
			_, blocker = terms.Offer(seen, now)
		}
		switch {
		case blocker == nil && sample[id]:
			goals.Add(fleet.Labels{policy.SampleLabel: "yes"})
		case blocker == nil:
			goals.Add(seen.Labels)
		case blocker.Kind == eligible.KindHas && r.Of == "":
			m.Had = true
			scope.Had++
		}
		if (h == nil || h.Rollout != r.ID) && len(scope.Others) < limit {
			scope.Others = append(scope.Others, m)
		}
	}
	scope.Goals = goals.Sizes()
	return scope
}

// Membership returns a host's position in a rollout according to the host's own state, and
// reports whether the rollout admitted it.
func Membership(r *rollout.Rollout, id fleet.HostID, h *state.Host) (rollout.Member, bool) {
	if h == nil {
		return rollout.Member{Host: id}, false
	}
	if h.Rollout == r.ID {
		return h.Member(id), true
	}
	for _, a := range slices.Backward(h.Earlier) {
		if a.Rollout == r.ID && a.Left != "" {
			return a.Member(id), true
		}
	}
	return rollout.Member{Host: id}, false
}

// Positions returns a lookup of the hosts that a rollout has admitted, including those that it has lost since.
func Positions(s *state.State, r *rollout.Rollout) func(fleet.HostID) (rollout.Member, bool) {
	left := map[fleet.HostID]rollout.Member{}
	if r.Scope != nil {
		for _, m := range r.Scope.Others {
			left[m.Host] = m
		}
	}
	return func(id fleet.HostID) (rollout.Member, bool) {
		m, admitted := Membership(r, id, s.Decided(id))
		if former, listed := left[id]; listed && !admitted {
			m = former
		}
		m.Phase = r.HostPhase(m.Phase, m.Wave)
		return m, m.Phase != "" && m.Phase != rollout.Waiting
	}
}

// endedScope returns the scope of an aborted or reverted rollout. Older servers stored none: then
// it is estimated from the hosts that joined before the rollout ended, which their IDs tell.
func endedScope(s *state.State, v *inventory.Inventory, r *rollout.Rollout, now time.Time) *rollout.Scope {
	if r.Scope != nil {
		return r.Scope
	}
	hosts := slices.DeleteFunc(slices.Clone(v.Hosts()), func(id fleet.HostID) bool {
		parsed, err := ulid.ParseStrict(string(id))
		return err == nil && parsed.Timestamp().After(r.Since)
	})
	return survey(s, v, r, hosts, rollout.MaxListed, now)
}

// Members lists the hosts of an aborted or reverted rollout by ID, with their phases as shown.
func Members(s *state.State, v *inventory.Inventory, r *rollout.Rollout, now time.Time) []rollout.Member {
	var all []rollout.Member
	eachMember(s, v, r, endedScope(s, v, r, now), func(m rollout.Member) { all = append(all, m) })
	slices.SortFunc(all, func(a, b rollout.Member) int { return cmp.Compare(a.Host, b.Host) })
	return all
}

func eachMember(s *state.State, v *inventory.Inventory, r *rollout.Rollout, scope *rollout.Scope, visit func(rollout.Member)) {
	listed := make(map[fleet.HostID]bool, len(scope.Others))
	show := func(m rollout.Member) {
		m.Phase = cmp.Or(r.HostPhase(m.Phase, m.Wave), rollout.Waiting)
		visit(m)
	}
	for _, m := range slices.Backward(scope.Others) {
		if listed[m.Host] {
			continue
		}
		if current, admitted := Membership(r, m.Host, s.Decided(m.Host)); admitted { // a revert may have moved it since
			m = current
		}
		listed[m.Host] = true
		show(m)
	}
	for _, hosts := range [][]fleet.HostID{v.Hosts(), slices.Sorted(maps.Keys(v.Revoked))} {
		for _, id := range hosts {
			if m, admitted := Membership(r, id, s.Decided(id)); admitted && !listed[id] {
				show(m)
			}
		}
	}
}

// Ended counts the hosts of a rollout that was aborted or has begun to revert.
func Ended(t *index.Moment, r *rollout.Rollout) (Tally, []rollout.WaveResult) {
	scope := endedScope(t.State, t.Inventory, r, t.Now)
	waves := wavesOf(r, func(i int) int {
		if i < len(scope.Goals) {
			return scope.Goals[i]
		}
		return 0
	})
	// A live patch is also removed from hosts that still count as done because a later rollout took them.
	unloaded := r.Phase == rollout.PhaseReverted && !r.Policy.Target.Disrupts()
	c, admitted := Tally{Counts: rollout.Counts{Have: scope.Had, Unchanged: scope.Had, Crashed: r.CrashedHosts()}}, 0
	for _, w := range waves {
		for phase, n := range w.Hosts {
			admitted += n
			if phase.Exposed() && !unloaded {
				c.Have += n
			}
		}
		c.Failed, c.Reverted = c.Failed+w.Hosts[rollout.Failed], c.Reverted+w.Hosts[rollout.Reverted]
	}
	c.Of = max(scope.Hosts, admitted+scope.Had)
	lacks, skipped := lackGroups{}, c.Of-admitted-scope.Had
	eachMember(t.State, t.Inventory, r, scope, func(m rollout.Member) {
		why := cause{PhaseCode(m.Phase), r.Label(m.Phase)}
		switch no := RejectedIn(r, t.State.Decided(m.Host)); {
		case no != nil && !m.Had && (m.Phase.Exposed() || m.Phase == rollout.Waiting):
			why = cause{no.Code, "left out " + string(no.Release)}
			c.Failed, c.Have, skipped = c.Failed+1, c.Have-oneIf(m.Phase.Exposed()), skipped-oneIf(!m.Phase.Exposed())
		case m.Had || m.Phase.Exposed():
			return
		case m.Phase == rollout.Waiting:
			why.text = notStarted
		case m.Phase == rollout.Failed && m.Reason != "":
			why.text = "failed: " + state.FirstLine(m.Reason)
		}
		lacks.add(m.Host, why)
	})
	if l := lacks[notStarted]; l != nil { // the scope may not name them all
		l.N = max(l.N, skipped)
	}
	c.Lacks, c.Text = lacks.sorted(), fmt.Sprintf("%d of %d had %s when the rollout ended", c.Have, c.Of, r.Policy.Target)
	return c, waves
}

const notStarted = "not started"

// RejectedIn returns an update that failed on a host in the rollout, or nil.
func RejectedIn(r *rollout.Rollout, h *state.Host) *state.Rejection {
	if h != nil {
		if i := slices.IndexFunc(h.Rejected, func(no state.Rejection) bool { return no.Rollout == r.ID }); i >= 0 {
			return &h.Rejected[i]
		}
	}
	return nil
}
