package control

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func (t *turn) event(e state.UpdateEvent) {
	t.hosts++
	e.Reason = state.Clip(e.Reason, state.MaxSaid)
	t.rec.Updates = append(t.rec.Updates, e)
}

// blockUpdates blocks the updates whose failure a second host has confirmed.
func (t *turn) blockUpdates() {
	for _, c := range t.State.Confirmed {
		record := t.State.Updates.Of(c.Release)
		if r := t.State.Rollout(c.Rollout); c.Local && r != nil {
			record = record.Own(r)
		}
		t.event(state.UpdateEvent{Kind: state.UpdateBlocked, Rollout: c.Rollout, Release: c.Release, Local: c.Local, Reason: t.verdictOn(c.Release, record)})
	}
}

func (t *turn) verdictOn(release packages.Release, record *state.TrackRecord) string {
	if record == nil {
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

// canary returns what has become of a canary, or "" while it is still testing.
func (t *turn) canary(r *rollout.Rollout, c rollout.Canary) state.UpdateEventKind {
	h, seen := t.State.Decided(c.Host), t.Inventory.Host(c.Host)
	place := h.In(r.ID)
	soaked := place.Phase.Exposed() && !c.Until.IsZero() && !t.Now.Before(c.Until)
	switch {
	case seen == nil, !place.Leased && !soaked: // most orders end the agent's checks of an update
		return state.CanaryLost
	case t.Inventory.AwaitsReport(r, seen, t.Now):
		return ""
	case !c.Interrupted.IsZero() && (!t.Now.Before(r.RetestBy(c)) || h.Phase == rollout.Waiting && inventory.Quiet(r, seen, t.Now)):
		return state.CanaryLost
	case c.Until.IsZero():
		return ""
	case inventory.Quiet(r, seen, t.Now) && r.Hold.Rule == "":
		return state.CanaryLost
	case !r.Phase.Open() || r.Hold.Rule != "" || t.Unmeasured(r) || seen.Unheard:
		return ""
	case t.Now.Before(c.Until) || r.CanarySoak(place.Wave) >= signOfLife && seen.Heard.Before(c.Until):
		return ""
	}
	return state.CanaryPassed
}

// sharesTrial reports whether an admission has to wait for the next turn, because another one in
// this record makes a host the canary of the same update, or adds to the rollout's sets.
func (t *turn) sharesTrial(m state.Move) bool {
	if len(m.Trial) == 0 && m.Carry == nil {
		return false
	}
	return slices.ContainsFunc(t.rec.Moves, func(o state.Move) bool {
		return m.Carry != nil && o.Carry != nil || slices.ContainsFunc(m.Trial, func(x packages.Release) bool { _, found := slices.BinarySearch(o.Trial, x); return found })
	})
}

// allUpdatesFailed reverts a package rollout that has nothing good left to give. Before its last wave
// is over, a single host's claim still waits for a second canary.
func (t *turn) allUpdatesFailed(r *rollout.Rollout) rollout.Change {
	if !r.Phase.Open() || r.Proven(t.Now) || !slices.ContainsFunc(r.Findings, rollout.Finding.Accuses) {
		return rollout.Change{}
	}
	wave, _ := r.Current()
	var verdicts []string
	for _, release := range r.Releases() {
		record := t.State.Updates.Of(release).For(r)
		if !record.Outweighed() || !t.State.UpdateBlockedFor(r, release) && (wave < len(r.Waves) || r.Phase != rollout.PhaseRunning || t.hasSecondOpinion(release)) {
			return rollout.Change{}
		}
		verdicts = append(verdicts, t.verdictOn(release, record))
	}
	return reverts(r, gate.Finding{Rule: gate.RuleUnhealthy, Level: gate.LevelRevert, Text: humanize.List(verdicts, 2, len(verdicts))})
}

// awaitsHosts reports whether a package wave that has no host to take stays open for one. A wave
// with a selector tests the set for the later ones, so it waits until one of its hosts runs it.
func (t *turn) awaitsHosts(r *rollout.Rollout, wave int) bool {
	p, selector := t.Planner(r), r.Policy.Waves[wave].Select
	if had, _ := p.Idle(wave); selector == nil && r.TakenAny() || selector != nil && (had > 0 || wave == len(r.Waves)-1) {
		return false
	}
	for i, b := range p.Blocks {
		// The planner is not told when a host that is already out of service goes offline.
		if seen := t.Index.Hosts[i].Status; selector == nil && b.Kind == eligible.KindBusy && !inventory.Quiet(r, seen, t.Now) ||
			selector != nil && b.Kind != eligible.KindHas && b.Kind != eligible.KindBad && selector.Matches(seen.Labels) {
			return true
		}
	}
	return false
}

// undoUpdates lets single hosts of a rollout undo updates, as the budgets allow.
func (t *turn) undoUpdates(r *rollout.Rollout) {
	for _, id := range slices.Sorted(maps.Keys(r.Undoing)) {
		if h := t.State.Decided(id); h != nil && h.Rollout != r.ID && !t.full() {
			t.reclaim(r, id, h)
		}
	}
	if len(t.rec.Reclaims) == 0 {
		t.bringBack(r)
	}
}

// undoOrder returns the order by which a host goes back. An agent that can do so undoes only the withdrawn updates.
func undoOrder(r *rollout.Rollout, seen *inventory.HostStatus, h *state.Host) packages.Order {
	whole, undoing := r.Undoing[seen.ID]
	x := h.InstallOf(r.ID)
	if whole || !undoing || x == nil || seen.Report.Protocol < wire.UpdatesProtocol {
		return h.Act.Packages.Reversed()
	}
	var sources []string
	for _, release := range h.WithdrawnOf(r, x.Pick) {
		if packages.CheckName(release.Source()) != nil { // a host has made it up, and a comma would split it
			return h.Act.Packages.Reversed()
		}
		sources = append(sources, release.Source())
	}
	order := packages.Order{Undo: true, Set: x.Set, Then: r.Policy.Packages.Then, Only: strings.Join(sources, ",")}
	if (wire.Desired{Action: wire.ActionPackages, Packages: order, Nonce: r.ID}).Validate() != nil { // too many names
		return h.Act.Packages.Reversed()
	}
	return order
}
