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
	if e.Patched, e.Also = Blame(t.State, &h, c); !testifies(t.State, &h, seen, e.Patched) {
		e.Patched = ""
	}
	if e.Patched != "" && followsOops(&seen.Report, c) {
		e.Also = ""
	}
	for _, r := range t.State.Guarded() {
		held := r.ID == e.Patched || r.ID == e.Also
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
		for i := range t.Index.Hosts {
			if !t.Index.Hosts[i].Observer() {
				t.mayAct++
			}
		}
	}
	return t.mayAct
}

// Blame names the rollouts that a crash is held against, "" for none. That is
// the one whose live patch was loaded, whoever has had the host since, or had been
// and was taken off (see culprit); and the one that has the host, if it has acted
// there. Where both are so:
//   - a host that never came back from an order is the order's alone: the patch
//     had run until then, and whether a kernel boots with it is for its reboots
//     to say;
//   - an oops is the patch's alone, as a boot and a restart change no code of
//     the kernel that runs, unless a module was exchanged: then it may be either;
//   - a boot that nobody ordered, and silence, may be either.
func Blame(s *state.State, h *state.Host, c gate.Crash) (patched, also string) {
	by, acted := culprit(s, h, c.Live, c.Off), actor(s, h, c)
	switch {
	case by == nil && acted == nil:
		return "", ""
	case by == nil, acted != nil && c.Kind == wire.CrashLost:
		return acted.ID, ""
	case acted == nil || acted == by || c.Kind == wire.CrashOops && !acted.Policy.Target.Kind().PatchesKernel:
		return by.ID, ""
	}
	return by.ID, acted.ID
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

// actor is the rollout that has the host, if it has acted on its order.
func actor(s *state.State, h *state.Host, c gate.Crash) *rollout.Rollout {
	r := s.Rollout(h.Rollout)
	if r == nil || h.Act == nil || h.Act.WayBack || c.Kind != wire.CrashLost && !r.HostPhase(h.Phase, h.Wave).Acted() {
		return nil
	}
	return r
}

// testifies says whether a rollout hears what a host says of its patch. One that
// it never took is heard only if it would take it: else whoever can enrol a
// machine could take a good patch off a fleet by naming it.
func testifies(s *state.State, h *state.Host, seen *inventory.HostStatus, id string) bool {
	r := s.Rollout(id)
	return r == nil || !h.Adopted() || seen.Mode == fleet.ModeAct && r.Policy.Select.Matches(seen.Labels)
}
