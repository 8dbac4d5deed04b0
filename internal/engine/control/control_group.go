package control

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// compared names a count of peers at a time.
type compared struct {
	rollout string
	peers   index.Class
	at      time.Time // to the minute
	boots   bool      // that nobody explained
}

// controlGroup is what a rollout compares a crash with: the crashed host's peers at the
// time, itself among them. Only boots that nobody explained look at the first minutes with
// the patch, too; for others there is nothing to compare where one side has nobody. Peers
// that the rollout has compared already are on no side: none counts twice.
func (t *Judge) controlGroup(r *rollout.Rollout, seen *inventory.HostStatus, c gate.Crash, held bool) state.ControlGroup {
	p, i := t.Planner(r), seen.Place-1
	done := p.State(i) == plan.AlreadyDone
	if inventory.Quiet(r, seen, t.Now) { // a planner does not always hear that a host went offline
		done = p.Has(seen)
	}
	if !held && done {
		return state.ControlGroup{Rollout: r.ID}
	}
	at := c.At.Truncate(time.Minute)
	n := t.compared(p, p.ClassOf(seen), c, at)
	n.Add(t.arm(p, i, c, at), -1)
	h := t.State.Host(seen.ID)
	switch {
	case held && c.Unexplained() && c.At.Sub(h.HadSince(r.ID, c)) <= gate.ApplyWindow:
		n.Fresh++
	case held:
		n.Patched++
	default:
		n.Control++
	}
	if !c.Unexplained() {
		n.Fresh = 0
		if n.Patched == 0 || n.Control == 0 {
			n = gate.AtRisk{}
		}
	}
	return state.ControlGroup{Rollout: r.ID, AtRisk: n}
}

// compared counts once a turn: a record may have many crashes of one moment.
func (t *Judge) compared(p *index.Planner, peers index.Class, c gate.Crash, at time.Time) gate.AtRisk {
	key := compared{p.Rollout.ID, peers, at, c.Unexplained()}
	n, ok := t.arms[key]
	if ok {
		return n
	}
	for _, i := range t.Index.PeersOf(p, peers) {
		n.Add(t.arm(p, i, c, at), 1)
	}
	if t.arms == nil {
		t.arms = map[compared]gate.AtRisk{}
	}
	t.arms[key] = n
	return n
}

// arm is where a host counts when another of its peers crashes, "" for nowhere. One without
// the patch must be in service, may act, and tells of its crashes.
func (t *Judge) arm(p *index.Planner, i int32, c gate.Crash, at time.Time) gate.Arm {
	x, r := &t.Index.Hosts[i], p.Rollout
	if x.Decided.Compared(r, c) {
		return ""
	}
	if applied, ok := x.Decided.RunsSince(r); ok {
		if at.Sub(applied) > gate.ApplyWindow {
			return gate.ArmPatched
		}
		return gate.ArmFresh
	}
	state := p.State(i)
	if x.Status.Observes() || state == plan.Absent || state == plan.AlreadyDone || x.Blind || x.Away(inventory.Quiet(r, x.Status, t.Now)) {
		return ""
	}
	if live := inventory.Enabled(x.Status.Report.Live); live != "" && slices.Contains(r.Bundles, live) {
		return ""
	}
	return gate.ArmControl
}
