package control

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

var updateSeeds = flag.Int("update-seeds", 30, "number of random histories in TestRandomUpdateHistories")

// TestRandomUpdateHistories mixes faults of hosts with commands. The lab checks each decision. Once
// the faults stop, each rollout must end.
func TestRandomUpdateHistories(t *testing.T) {
	for seed := range *updateSeeds {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			f := newRandomFleet(t, uint64(seed))
			defer f.printOnFailure(t)
			for range 40 + seed%100 {
				f.disturb()
				f.step(oneOf(f, time.Second, time.Minute, time.Minute, 5*time.Minute))
			}
			f.checkRolloutsEnd()
			f.checkReverts()
			f.checkReplay()
		})
	}
}

// randomFleet is a lab whose hosts end their package orders at random.
type randomFleet struct {
	*lab
	rand      *rand.Rand
	offered   map[string]int
	installed map[fleet.HostID]map[string]int
	orders    map[fleet.HostID]randomOrder
	before    map[string]map[string]int // by host and rollout
	// excused are the hosts that may keep a reverted update: they have failed, or the server has lost track of them.
	excused map[fleet.HostID]bool
	calm    bool // no more faults
	story   []string
}

var randomPackages = []string{"app", "db", "nginx"}

func oneOf[T any](f *randomFleet, all ...T) T { return all[f.rand.IntN(len(all))] }

func (f *randomFleet) oneIn(n int) bool { return !f.calm && f.rand.IntN(n) == 0 }

func (f *randomFleet) note(format string, args ...any) {
	f.story = append(f.story, fmt.Sprintf("before record %d: ", len(f.log)+1)+fmt.Sprintf(format, args...))
}

func (f *randomFleet) printOnFailure(t *testing.T) {
	p := recover()
	if p != nil {
		t.Errorf("panic: %v\n%s", p, debug.Stack())
	}
	if t.Failed() && testing.Verbose() {
		t.Log(strings.Join(f.story, "\n"))
		for _, data := range f.log {
			t.Logf("%s", data)
		}
	}
}

func newRandomFleet(t *testing.T, seed uint64) *randomFleet {
	f := &randomFleet{lab: newLab(t, 0), rand: rand.New(rand.NewPCG(seed, 0)), offered: map[string]int{"app": 2, "db": 2, "nginx": 2}, installed: map[fleet.HostID]map[string]int{},
		orders: map[fleet.HostID]randomOrder{}, before: map[string]map[string]int{}, excused: map[fleet.HostID]bool{}}
	f.v.Archive()
	for range 2 + f.rand.IntN(4) {
		f.add()
	}
	f.step(0)
	f.startUpdate()
	return f
}

func (f *randomFleet) add() {
	id := fleet.HostID(fmt.Sprintf("h%02d", len(f.hosts)+1))
	r := &f.join(id, fleet.Labels{"rack": oneOf(f, "a", "b")}).report
	r.Abilities, r.Kinds, r.Protocol = wire.Actions(), wire.Actions(), wire.UpdatesProtocol
	if f.oneIn(5) {
		r.Protocol--
	}
	f.installed[id] = map[string]int{}
	for _, name := range randomPackages {
		if !f.oneIn(4) {
			f.installed[id][name] = 1
		}
	}
	f.note("%s joins with protocol %d", id, r.Protocol)
}

func (f *randomFleet) try(c state.Command) {
	c.By = "op"
	id, err := f.do(c)
	f.note("%s %s %s %s %v %q: %s %v", c.Verb, c.Rollout, c.Host, c.Target, c.Packages, c.Policy, id, err)
}

func (f *randomFleet) startUpdate() {
	f.try(state.Command{Verb: state.Start, Policy: "name: " + oneOf(f, "p", "p", "q") + "\ntarget: {packages: " + oneOf(f, "all", "all", "all", "[app]") + "}\n" +
		oneOf(f, "", "", "select: rack=a\n") + "unavailable: " + oneOf(f, "100%", "100%", "2") + "\nwaves: " +
		oneOf(f, "[{size: 100%}]", "[{size: 100%, soak: 10m}]", "[{size: 1, soak: 10m}, {size: 100%}]", "[{select: rack=a, size: 100%, soak: 5m}, {size: 100%}]")})
}

// disturb does at most one thing to the fleet.
func (f *randomFleet) disturb() {
	id, of := oneOf(f, f.ids...), oneOf(f, append([]string{"r1"}, f.s.RolloutIDs...)...)
	g := f.hosts[id]
	switch n := f.rand.IntN(60); n {
	case 0, 1, 2:
		f.offered[oneOf(f, randomPackages...)]++
	case 3, 4, 5, 6:
		f.startUpdate()
	case 7:
		f.try(state.Command{Verb: state.Start, Policy: "name: s\ntarget: {restart: app.service}\nunavailable: 100%\nwaves: [{size: 100%}]"})
	case 8, 9, 10:
		f.try(state.Command{Verb: state.Revert, Rollout: of, Packages: []string{oneOf(f, randomPackages...)}})
	case 11, 12, 13:
		f.try(state.Command{Verb: oneOf(f, state.Revert, state.Revert, state.Abort, state.Pause, state.Promote), Rollout: of})
	case 14, 15, 16:
		f.try(state.Command{Verb: state.Resume, Rollout: of})
	case 17, 18:
		f.try(state.Command{Verb: state.Allow, Target: oneOf(f, of, "app", "nginx")})
	case 19:
		f.try(state.Command{Verb: state.Release, Host: id})
	case 20:
		g.silent = true
		f.note("%s goes offline", id)
	case 21, 22, 23:
		g.silent = false
	case 24:
		f.add()
	case 25:
		if len(f.ids) > 1 {
			oneOf(f, f.v.Forget, f.v.Depart)(id)
			f.ids = slices.DeleteFunc(f.ids, func(x fleet.HostID) bool { return x == id })
			f.note("%s is revoked", id)
		}
	case 26:
		if f.oneIn(3) {
			g.report.Generation = f.s.Desired(id).Generation + 2
			f.excused[id] = true
			f.note("%s is ahead of the server", id)
		}
	case 27, 28, 29:
		f.failSoak(id, g)
	case 30:
		f.step(oneOf(f, time.Hour, 25*time.Hour, 25*time.Hour, 16*24*time.Hour))
	case 31:
		if f.oneIn(2) {
			f.try(state.Command{Verb: state.Start, Policy: policyFor("good", "waves: [{size: 100%}]")})
		}
	}
}

// failSoak makes a host that is back in rotation fail its health checks.
func (f *randomFleet) failSoak(id fleet.HostID, g *guest) {
	r, h := &g.report, f.s.Decided(id)
	if h == nil || h.Adopted() || h.Act == nil || h.Act.Pick == "" || r.Phase != wire.PhaseApplied || r.Nonce != h.Act.Nonce {
		return
	}
	r.Phase, r.Reason = wire.PhaseFailed, packages.Unhealthy+"app.service failed"
	if r.Protocol >= wire.UpdatesProtocol {
		picked := h.Act.Pick.In(f.s.Rollout(h.Rollout).AllSets()).Set().Packages
		r.Code = reason.PackageUnhealthy
		r.UpdateResult = &wire.UpdateResult{Nonce: r.Nonce, Changed: true, LeftOut: []packages.LeftOut{{Packages: picked[f.rand.IntN(len(picked)):], Code: oneOf(f, reason.PackageUnhealthy, reason.PackageSuspected)}}}
	}
	f.note("%s fails in its soak", id)
}

// step lets each host act and report once.
func (f *randomFleet) step(d time.Duration) {
	f.now = f.now.Add(d)
	for _, id := range f.ids {
		if g := f.hosts[id]; !g.silent {
			f.work(id, g)
			f.report(id, g)
		}
	}
	f.turn()
	f.checkState()
}

func (f *randomFleet) report(id fleet.HostID, g *guest) {
	list := &packages.List{Platform: packages.Platform{OS: "debian", Release: "12", Arch: "amd64"}, Format: packages.Deb}
	for _, name := range randomPackages {
		if has := f.installed[id][name]; has > 0 && has < f.offered[name] {
			list.Updates = append(list.Updates, packages.Update{Package: packages.Package{Name: name, Arch: "all", Version: strconv.Itoa(f.offered[name])}, Installed: strconv.Itoa(has)})
		}
	}
	g.report.Seq++
	g.report.Updates = wire.Updates{Digest: list.Digest(), List: list}
	f.v.Report(g.report, f.now)
}

func (f *randomFleet) work(id fleet.HostID, g *guest) {
	d, r := f.s.Desired(id), &g.report
	if d.Generation < r.Generation || f.oneIn(4) {
		return
	}
	if g.deed.nonce != "" { // past the point of no return
		f.finish(id, g)
		return
	}
	fresh := d.Generation > r.Generation
	r.Generation, r.Live = d.Generation, nil
	if d.Live != "" {
		r.Live = []wire.LivePatch{{Name: "afloat", Enabled: true, Bundle: d.Live}}
	}
	switch {
	case d.Nonce == "" || d.Rollout == "" || d.Nonce == r.Nonce || d.Acted:
		if fresh {
			r.Phase, r.Out, r.Reason, r.Code = wire.PhaseApplied, false, "", ""
		}
	case fresh:
		r.Phase, r.Out, r.Reason, r.Code = wire.PhaseDraining, true, "", ""
	case r.Phase != wire.PhaseDraining:
	case f.oneIn(10):
		r.Phase, r.Out, r.Reason = wire.PhaseRefused, false, "not enough free space"
		if r.Protocol >= wire.UpdatesProtocol && d.Action == wire.ActionPackages {
			r.UpdateResult = &wire.UpdateResult{Nonce: d.Nonce}
		}
	default:
		r.Phase, g.deed.nonce, f.orders[id] = wire.PhaseVerifying, d.Nonce, randomOrder{d, f.s.PackageSet(id)}
	}
}

type randomOrder struct {
	wire.Desired
	set *packages.Set
}

// finish ends the order that a host has begun.
func (f *randomFleet) finish(id fleet.HostID, g *guest) {
	r, d := &g.report, f.orders[id]
	r.Phase, r.Out, r.Nonce, g.deed.nonce = wire.PhaseApplied, false, d.Nonce, ""
	order := d.Packages
	if d.Action != wire.ActionPackages {
		return
	}
	result, key := &wire.UpdateResult{Nonce: d.Nonce}, string(id)+d.Rollout
	modern := r.Protocol >= wire.UpdatesProtocol
	if r.UpdateResult = nil; modern {
		r.UpdateResult = result
	}
	if f.oneIn(10) {
		r.Phase, r.Reason, result.Changed = wire.PhaseFailed, oneOf(f, "dpkg failed", packages.Unhealthy+"app.service failed"+revertedByAgent), f.oneIn(2)
		return
	}
	if order.Undo {
		for name, version := range f.before[key] {
			if order.Only == "" || slices.Contains(strings.Split(order.Only, ","), name) {
				f.installed[id][name] = version
				delete(f.before[key], name)
			}
		}
		return
	}
	if f.before[key] == nil {
		f.before[key] = map[string]int{}
	}
	for _, p := range d.set.Packages {
		version, _ := strconv.Atoi(p.Version)
		has, code := f.installed[id][p.Name], reason.PackageNotNeeded
		if modern && f.oneIn(5) {
			code = oneOf(f, reason.PackageUnhealthy, reason.PackageInstallFailed, reason.PackageSuspected, reason.PackageNoSpace, reason.PackageHeld, reason.PackageNotOffered, "unknown", "")
		} else if has > 0 && has < version {
			f.before[key][p.Name], f.installed[id][p.Name], result.Changed = has, version, true
			continue
		}
		result.LeftOut = append(result.LeftOut, packages.LeftOut{Packages: []packages.Package{p}, Code: code})
	}
	if !result.Changed && f.oneIn(2) {
		r.Phase = oneOf(f, wire.PhaseFailed, wire.PhaseRefused)
	}
}

// checkState checks the references between hosts and rollouts, and that each can be explained.
func (f *randomFleet) checkState() {
	for _, r := range f.s.Rollouts() {
		f.tally(r.ID)
		for id := range r.Undoing {
			if x := f.s.Decided(id).InstallOf(r.ID); x == nil && f.s.Host(id).Phase != rollout.Failed || x != nil && x.Pick == "" {
				f.t.Fatalf("%s waits for an undo of %s, but has %+v", id, r.ID, x)
			}
		}
		for i, w := range r.Waves {
			if slices.Min(slices.AppendSeq([]int{0}, maps.Values(w.Hosts))) < 0 {
				f.t.Fatalf("wave %d of %s counts %v", i, r.ID, w.Hosts)
			}
		}
	}
	for _, id := range f.ids {
		explain.Explain(f.s, f.v, id, f.now)
		h := f.s.Host(id) // one that has failed loses its way back once another rollout takes it
		f.excused[id] = f.excused[id] || h.FailedRevert != nil || h.Phase == rollout.Failed
	}
}

// checkReverts checks that no host keeps a reverted update in silence.
func (f *randomFleet) checkReverts() {
	for _, r := range f.s.Rollouts() {
		for _, id := range f.ids {
			for name := range f.before[string(id)+r.ID] {
				has := packages.ReleaseOf(name, strconv.Itoa(f.installed[id][name]))
				if !f.excused[id] && (r.Phase == rollout.PhaseReverted && slices.Contains(r.Releases(), has) || slices.Contains(r.Withdrawn, has)) {
					f.t.Errorf("%s keeps %s of %s: %+v", id, has, r.ID, f.s.Decided(id))
				}
			}
		}
	}
}

// checkRolloutsEnd stops the faults, and resumes what is held or paused.
func (f *randomFleet) checkRolloutsEnd() {
	f.calm = true
	f.note("the faults stop")
	for _, g := range f.hosts {
		g.silent = false
	}
	var busy []string
	for i := range 200 {
		f.step(max(5*time.Minute, time.Duration(i-140)*time.Minute))
		busy = nil
		for _, r := range f.s.Rollouts() {
			if r.Phase == rollout.PhasePaused || r.Phase.Open() && r.Hold.Rule != "" {
				f.try(state.Command{Verb: state.Resume, Rollout: r.ID})
			}
			if r.Phase != rollout.PhaseComplete && !r.Phase.Over() || r.AnyActing() || len(r.Canaries) > 0 || slices.ContainsFunc(f.ids, func(id fleet.HostID) bool { _, is := r.Undoing[id]; return is }) {
				busy = append(busy, fmt.Sprintf("%s is %s (hold %q, canaries %v, undoing %v)", r.ID, r.Phase, r.Hold, r.Canaries, slices.Sorted(maps.Keys(r.Undoing))))
			}
		}
		if busy == nil && i > 3 {
			return
		}
	}
	for _, id := range f.ids {
		e := explain.Explain(f.s, f.v, id, f.now)
		f.note("%s is %+v, %+v", id, f.s.Decided(id), e.Blocker)
	}
	f.t.Fatalf("never ends: %v", busy)
}
