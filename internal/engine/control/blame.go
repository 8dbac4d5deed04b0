package control

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Judge says whose crash it is. It lasts for one turn.
type Judge struct {
	*index.Moment
	arms    map[compared]gate.AtRisk
	domains map[domainOf][]neighbour
	mayAct  int // see fleet
}

// Event is a crash with the rollouts that it counts in. others is how many crashes
// the turn has found before it.
func (t *Judge) Event(seen *inventory.HostStatus, h state.Host, c gate.Crash, others int) state.CrashEvent {
	e := state.CrashEvent{Crash: c}
	blamed := slices.DeleteFunc(Blame(t.State, &h, &seen.Report, c), func(id string) bool { return !testifies(t.State, &h, seen, id) })
	if len(blamed) > 0 {
		e.Patched = blamed[0]
	}
	if len(blamed) > 1 {
		e.Also, e.Suspects = blamed[1], blamed
	}
	for _, r := range t.State.Guarded() {
		held := slices.Contains(blamed, r.ID)
		if _, has := h.RunsSince(r); has && !held && r.Policy.Target.Disrupts() { // it is no unchanged host to compare with
			continue
		}
		if !held && (t.State.Rests(r, t.Now) || state.KeepsPatch(r) && !t.Now.Before(state.WatchedUntil(r))) {
			continue
		}
		if len(e.Control) < state.MaxControl && r.Policy.Select.Matches(seen.Labels) && (held || !seen.Observes() && !slices.Contains(r.Bundles, c.Live)) {
			e.Control = append(e.Control, t.controlGroup(r, seen, c, held))
		}
	}
	if c.Unexplained() {
		e.Fleet = t.fleet()
	}
	if r := t.State.Rollout(e.Patched); c.Kind != wire.CrashWarning && (r != nil || len(e.Control) > 0 && others < lone) {
		fresh := r != nil && c.At.Sub(h.HadSince(r.ID, c)) <= r.Policy.Gate.Crashes.Cap.Within
		e.Outage, e.Domains = t.outage(r, seen, c, fresh && c.Signed())
	}
	return e
}

// followsOops reports whether the kernel had an oops under a live patch earlier in the boot of a crash.
// Such a crash says nothing about a restart or an update in between.
func followsOops(r *wire.Report, c gate.Crash) bool {
	i := slices.IndexFunc(r.Crashes, func(x wire.Crash) bool { return x.ID == c.ID })
	return i >= 0 && gate.Faulted(r.Crashes[:i], r.Crashes[i].Boot, "") != ""
}

// fleet is how many hosts there are by whose boots one knows what is usual. Those
// that only observe are in neither number.
func (t *Judge) fleet() int {
	if t.mayAct == 0 {
		for i := range t.Index.All() {
			if !t.Index.Hosts[i].Observer() {
				t.mayAct++
			}
		}
	}
	return t.mayAct
}

// culprit is the rollout whose live patch a crash is held against. Where a newer one
// was taken off in the same boot it is that: a kernel that it has harmed stays so
// until it boots, and the live patch that is back says nothing by it.
func culprit(s *state.State, h *state.Host, live, off bundle.Digest) *rollout.Rollout {
	by, newer := s.PatchedBy(h, live), s.PatchedBy(h, off)
	bad, reverted := s.BadBundles[off]
	switch {
	case newer != nil && (by == nil || newer.Started.After(by.Started)):
		return newer
	case newer == nil && reverted && by != nil && bad.At.After(by.Started): // its rollout has retired
		return nil
	}
	return by
}

// testifies says whether a rollout hears what a host says of its patch. One that
// it never took is heard only if it would take it: else whoever can enrol a
// machine could take a good patch off a fleet by naming it.
func testifies(s *state.State, h *state.Host, seen *inventory.HostStatus, id string) bool {
	r := s.Rollout(id)
	return r == nil || !h.Adopted() || h.In(id).Admitted() || seen.Mode == fleet.ModeAct && r.Policy.Select.Matches(seen.Labels)
}
