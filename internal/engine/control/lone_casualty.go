package control

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// witnesses is how many hosts must run a change well to outweigh one that went silent.
const witnesses = 10

// silenceRules are the stop rules that one silent host can trigger.
var silenceRules = []gate.Rule{gate.RuleSilent, gate.RuleBoots, gate.RuleReboots, gate.RuleCap, gate.RuleEvidence, gate.RuleFailures}

// outlived reports whether a rule no longer holds a rollout, because the watch period has passed since
// its lone casualty went silent. Nothing is waived: with a second host, both count again.
func (t *turn) outlived(r *rollout.Rollout, rule gate.Rule) bool {
	if !slices.Contains(silenceRules, rule) {
		return false
	}
	since, alone := loneCasualty(t.Moment, r)
	return alone && t.Now.Sub(since) >= r.Policy.Gate.Crashes.Cap.Within
}

// loneCasualty reports whether all evidence against a change is one host that went silent without a
// sign of a crash, while enough others run it well, or that crashed or came back with updates that run no code in its kernel.
// It returns when that last happened.
func loneCasualty(t *index.Moment, r *rollout.Rollout) (since time.Time, alone bool) {
	var host fleet.HostID
	several := len(r.Boots.Relapses) > 0
	note := func(id fleet.HostID, at time.Time) {
		host = cmp.Or(host, id)
		several, since = several || id != host, state.Later(since, at)
	}
	needed := witnesses
	for _, c := range slices.Concat(r.Crashed[r.Pardoned:], r.Reboots.Lost) {
		if c.Signed() && !onlyUserspace(t, r, c.Host) {
			return since, false
		}
		if c.Signed() {
			needed = 1
			note(c.Host, time.Unix(t.State.Decided(c.Host).Struck, 0))
		}
		note(c.Host, c.At)
	}
	for _, id := range r.Boots.Down {
		note(id, r.Started)
	}
	if w := t.Index.Watch[r.ID]; w != nil {
		for _, ids := range [][]fleet.HostID{w.Silent, w.Lost, w.Unleased} {
			for _, id := range ids[:min(len(ids), 2)] {
				note(id, r.Started)
			}
		}
	}
	if failed := t.State.Decided(r.Failure.Host); failed.WentDownIn(r.ID) && failed.Falls[0] <= failed.In(r.ID).Since.Unix() {
		note(r.Failure.Host, r.Started) // it failed by going silent, not before
	}
	h := t.State.Decided(host)
	if several || h == nil {
		return since, false
	}
	// The log has the time. When a host was last heard changes with each start of the server.
	if n := len(h.Falls); n > 0 {
		since = state.Later(since, time.Unix(h.Falls[n-1], 0))
	}
	if !since.After(r.Started) { // its silence is not in the log yet
		return since, false
	}
	if onlyUserspace(t, r, host) && !inventory.Quiet(r, t.Inventory.Host(host), t.Now) {
		needed = 1
	}
	place := h.In(r.ID)
	well, failed := r.Count(rollout.Soaking)+r.Count(rollout.Done), r.Count(rollout.Failed)
	if place.Phase.Exposed() {
		well--
	} else if place.Phase == rollout.Failed {
		failed--
	}
	return since, well >= needed && failed == 0
}

// onlyUserspace reports whether a rollout has given a host package updates, none of which runs in its kernel.
func onlyUserspace(t *index.Moment, r *rollout.Rollout, id fleet.HostID) bool {
	h, seen := t.State.Decided(id), t.Inventory.Host(id)
	if seen != nil && h.InstallOf(r.ID) == nil { // it was lost during its order
		return len(r.Sets) > 0 && len(state.KernelCode(r)) == 0 && h.WentDownIn(r.ID)
	}
	return seen != nil && !changesKernel(t.State, h, h.In(r.ID), &seen.Report)
}
