package control

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const updateAll = "name: p\ntarget: {packages: all}\nunavailable: 100%\n"

// pendingOn makes hosts report updates of the form NAME=VERSION, from version 1.
func (l *lab) pendingOn(ids []fleet.HostID, updates ...string) {
	list := &packages.List{Platform: packages.Platform{OS: "debian", Release: "12", Arch: "amd64"}, Format: packages.Deb}
	for _, text := range updates {
		name, version, _ := strings.Cut(text, "=")
		list.Updates = append(list.Updates, packages.Update{Package: packages.Package{Name: name, Arch: "all", Version: version}, Installed: "1"})
	}
	for _, id := range ids {
		l.hosts[id].report.Updates = wire.Updates{Digest: list.Digest(), List: list}
	}
	l.tick(0)
}

func newPackageLab(t *testing.T, n int) *lab {
	l := newLab(t, n)
	for _, g := range l.hosts {
		g.report.Abilities, g.report.Kinds = wire.Actions(), wire.Actions()
	}
	l.pendingOn(l.ids, "nginx=2")
	return l
}

// sicken makes a host report that its update has failed a health check since it settled.
func (l *lab) sicken(id fleet.HostID) {
	r := &l.hosts[id].report
	r.Seq, r.Phase, r.Reason = r.Seq+1, wire.PhaseFailed, packages.Unhealthy+"nginx.service failed"
	l.tick(0)
}

func (l *lab) wantStartRefused(text string, code reason.Code, saying string) {
	l.t.Helper()
	_, err := l.do(state.Command{Verb: state.Start, By: "op", Policy: text})
	if refused, ok := errors.AsType[*command.RefusedError](err); !ok || refused.Code != code || !strings.Contains(refused.Reason, saying) {
		l.t.Errorf("got %v, want %s: %s", err, code, saying)
	}
}

func TestOneUnhealthyHostHoldsAndTwoRevert(t *testing.T) {
	l := newPackageLab(t, 4)
	id := l.begin(updateAll + "waves: [{size: 100%, soak: 2h}]")
	l.tick(rollout.MaxCanarySoak + 30*time.Minute)
	l.sicken("h1")
	l.wantPhase(id, rollout.PhaseRunning)
	l.wantCode(id, reason.RuleUpdateUnhealthy)

	l.mustDo(state.Resume, id)
	l.tick(time.Minute)
	l.wantCode(id, "") // one resume is enough, and the count restarts
	l.sicken("h2")
	l.wantPhase(id, rollout.PhaseRunning)
	l.sicken("h3")
	l.wantPhase(id, rollout.PhaseReverting)
	for _, host := range l.ids {
		if d := l.s.Desired(host); !d.Packages.Undo || l.s.PackageSet(host) != nil {
			t.Errorf("%s is ordered %+v", host, d)
		}
	}
	l.tick(10 * time.Minute)
	l.wantPhase(id, rollout.PhaseReverted)
	l.checkReplay()

	// Agents that cannot search prove nothing, so the next run tries the update again.
	const suspect = "nginx=2"
	if _, bad := l.s.BlockOf(suspect); bad.Rollout != id || bad.Ruling == nil || bad.Ruling.NextTry() != verdict.NextRun {
		t.Fatalf("the block is %+v, want a suspicion of rollout %s", bad, id)
	}
	next := l.s.Rollout(l.begin(updateAll + "waves: [{size: 100%, soak: 2h}]"))
	l.tick(30 * time.Minute)
	if !l.s.UpdateBlocked(suspect) || next.Taken(0) != 1 {
		t.Errorf("the next run has taken %d hosts, want one, while the update stays blocked", next.Taken(0))
	}
	l.tick(time.Hour)
	if l.s.UpdateBlocked(suspect) || next.Taken(0) != len(l.ids) {
		t.Errorf("the next run has taken %d hosts after its canary has passed, want all", next.Taken(0))
	}
	l.checkReplay()
}

func TestUnhealthyHostRevertsARolloutOnlyWhileItIsWatched(t *testing.T) {
	for after, want := range map[time.Duration]rollout.Phase{12 * time.Hour: rollout.PhaseReverting, 48 * time.Hour: rollout.PhaseComplete} {
		l := newPackageLab(t, 1)
		id := l.begin(updateAll)
		l.tick(time.Hour)
		l.tick(after)
		l.sicken("h1")
		if l.wantPhase(id, want); !l.s.Desired("h1").Packages.Undo {
			t.Errorf("after %s, h1 is ordered %+v", after, l.s.Desired("h1"))
		}
	}
}

func TestWavesWaitForAListThatIsOnItsWay(t *testing.T) {
	l := newPackageLab(t, 3)
	l.hosts["h2"].report.Updates = wire.Updates{Digest: "unknown"}
	l.hosts["h3"].report.Updates = wire.Updates{Error: "dpkg is broken"}
	l.tick(0)
	id := l.begin(updateAll)
	l.tick(time.Hour)
	l.wantPhase(id, rollout.PhaseRunning)
	for host, want := range map[fleet.HostID]reason.Code{"h2": reason.UpdateListPending, "h3": reason.NoUpdateList} {
		if e := explain.Explain(l.s, l.v, host, l.now); e.Code != want {
			t.Errorf("%s: %+v", host, e)
		}
	}
	l.pendingOn([]fleet.HostID{"h2"}, "nginx=3")
	if set := l.s.PackageSet("h2"); set == nil || set.Packages[0].Version != "2" {
		t.Errorf("h2 gets %+v", set)
	}
	l.tick(time.Hour)
	l.wantPhase(id, rollout.PhaseComplete)
}

func TestHostsThatCannotTakeASet(t *testing.T) {
	l := newPackageLab(t, 5)
	l.hosts["h1"].report.Abilities = []wire.Action{wire.ActionReboot}
	l.hosts["h2"].report.Abilities = []wire.Action{wire.ActionPackages}
	l.hosts["h3"].report.Abilities = []wire.Action{wire.ActionPackages}
	l.pendingOn([]fleet.HostID{"h2"}, "linux-image-amd64=2")
	l.pendingOn([]fleet.HostID{"h4"})
	l.hosts["h4"].silent = true
	l.tick(10 * time.Minute)
	p, err := policy.Parse([]byte(updateAll + "waves: [{size: 100%}]"))
	if err != nil {
		t.Fatal(err)
	}
	got := explain.Exceptions(l.s, l.v.Inventory, p, l.now)
	if len(got) != 3 || !strings.Contains(got["h1"].Not, "does not allow package updates") || !strings.Contains(got["h2"].Not, "linux-image-amd64 brings a new kernel") || !got["h4"].Covered {
		t.Errorf("got %+v", got)
	}
	if w := command.Pending(l.s, l.v.Inventory, p, l.now); w.Ready != 2 || w.Blocked != 2 {
		t.Errorf("pending: %+v", w)
	}
	p.Packages.Then = packages.ThenReboot
	if not := explain.Exceptions(l.s, l.v.Inventory, p, l.now)["h3"].Not; !strings.Contains(not, "then: reboot") {
		t.Errorf("h3: %q", not)
	}
}

func TestPackageStartsThatAreRefused(t *testing.T) {
	l := newPackageLab(t, 2)
	l.wantStartRefused("name: p\ntarget: {packages: security}\n", reason.NothingToDo, "no selected host has a matching update")
	l.wantStartRefused("name: p\ntarget: {packages: [nginx=1]}\n", reason.NothingToDo, "no selected host has a matching update")
	var many []string
	for i := range packages.MaxPackages {
		many = append(many, fmt.Sprintf("%0100d=2", i))
	}
	l.pendingOn(l.ids, many...)
	l.wantStartRefused(updateAll, reason.SetTooLarge, "debian 12 amd64")
	l.pendingOn(l.ids, "nginx=2")
	l.begin(updateAll + "select: rack=r0")
	l.begin(updateAll + "select: rack=r1")
	l.wantStartRefused(updateAll, reason.RolloutConflict, "already in rollout r1")
	l = newPackageLab(t, 2)
	l.v.Board = &plan.Board{}
	l.wantStartRefused(updateAll, reason.TargetUnavailable, "no other shard has reported yet")
}

func TestUpdateThatBootsAnotherKernel(t *testing.T) {
	l := newPackageLab(t, 1)
	l.start("good", "waves: [{size: 100%}]")
	l.tick(time.Minute)
	id := l.begin(updateAll + "packages: {then: restart-or-reboot}")
	l.turn()
	d, r := l.s.Desired("h1"), l.hosts["h1"].report
	say := func(after time.Duration, phase wire.Phase) {
		for end := l.now.Add(after); l.now.Before(end); l.turn() { // the server keeps listening
			l.now = l.now.Add(time.Minute)
			l.v.Latest = l.now
		}
		r.Seq, r.Generation, r.Phase = r.Seq+1, l.s.Desired("h1").Generation, phase
		l.v.Report(r, l.now)
		l.turn()
	}
	say(0, wire.PhasePerforming)
	r.Boot, r.Kernel, r.Live = "boot-2", kernelNew, nil
	say(20*time.Minute, wire.PhaseVerifying)
	if l.s.Desired("h1").Live != digest('a') {
		t.Error("the live patch was dropped, although the host may fall back to the old kernel")
	}
	r.Nonce = d.Nonce
	say(20*time.Minute, wire.PhaseRefused) // the patch does not fit
	say(0, wire.PhaseApplied)
	l.wantPhase(id, rollout.PhaseComplete)
	if h := l.s.Host("h1"); h.Live != "" || h.Debt != nil || len(h.Crashes) > 0 || h.Phase != rollout.Soaking {
		t.Errorf("the host is %+v", h)
	}
}

func TestPackageRolloutsRetire(t *testing.T) {
	l := newPackageLab(t, 2)
	l.v.Archive()
	l.begin(updateAll)
	l.tick(time.Hour)
	l.pendingOn(l.ids[1:])
	l.pendingOn(l.ids[:1], "nginx=3")
	second := l.begin(updateAll + "waves: [{size: 1, soak: 2h}, {size: 100%}]")
	l.tick(time.Hour)
	late := l.join("h3", fleet.Labels{})
	late.report.Abilities, late.report.Kinds = wire.Actions(), wire.Actions()
	l.pendingOn(l.ids[2:], "nginx=3")
	if h := l.s.Host("h3"); h.Rollout != "" {
		t.Fatalf("the new host got last week's set: %+v", h)
	}
	l.tick(2 * time.Hour)
	l.wantPhase(second, rollout.PhaseComplete)
	l.tick(13 * 24 * time.Hour)
	if l.s.Host("h2").Rollout != "r1" || l.s.Host("h3").Rollout != second {
		t.Fatalf("hosts are in %q and %q", l.s.Host("h2").Rollout, l.s.Host("h3").Rollout)
	}
	l.tick(3 * 24 * time.Hour)
	if d := l.s.Desired("h2"); len(l.s.Rollouts()) > 0 || d.Nonce != "" {
		t.Errorf("rollouts %v are left, and h2 is ordered %+v", l.s.RolloutIDs, d)
	}
	l.checkReplay()
}

func TestRevertReachesHostsThatLaterRolloutsTook(t *testing.T) {
	l := newPackageLab(t, 3)
	id := l.begin("name: p\ntarget: {packages: all}\nunavailable: 1\n")
	l.tick(time.Hour)
	l.pendingOn(l.ids)
	restart := l.begin("name: s\ntarget: {restart: app.service}\nunavailable: 100%\n")
	l.tick(time.Hour)
	live := l.start("good", "select: rack=r0\nwaves: [{size: 100%}]")
	l.tick(time.Hour)
	l.mustDo(state.Revert, id)
	for range 60 {
		if l.tick(30 * time.Second); l.down() > 1 {
			t.Fatalf("%d hosts are down (limit: 1)", l.down())
		}
	}
	l.wantPhase(id, rollout.PhaseReverted)
	for _, host := range l.ids {
		if h := l.s.Host(host); h.Rollout != id || h.Phase != rollout.Reverted || !h.Act.Packages.Undo || l.hosts[host].report.Nonce != h.Act.Nonce {
			t.Errorf("%s is %+v", host, h)
		}
	}
	l.tick(time.Hour)
	for _, other := range []string{restart, live} {
		if r, c := l.s.Rollout(other), l.tally(other); r.Phase != rollout.PhaseComplete || !c.All() || r.Taken(0) != c.Of {
			t.Errorf("rollout %s is %s, took %d: %s", other, r.Phase, r.Taken(0), c.Text)
		}
	}
	if boots := l.hosts["h2"].deed.boots; boots != 3 || len(l.running(digest('a'))) != 1 {
		t.Errorf("h2 acted %d times, and %v run the live patch", boots, l.running(digest('a')))
	}
	l.checkReplay()
}

func TestTwoPackageRolloutsRevertNewestFirst(t *testing.T) {
	l := newPackageLab(t, 2)
	first := l.begin(updateAll)
	l.tick(time.Hour)
	l.pendingOn(l.ids, "nginx=3")
	second := l.begin(updateAll)
	l.tick(time.Hour)
	_, err := l.do(state.Command{Verb: state.Revert, Rollout: first})
	if refused, ok := errors.AsType[*command.RefusedError](err); !ok || refused.Code != reason.RevertIncomplete || refused.Rival != second {
		t.Errorf("a revert that %s would defeat: %v", second, err)
	}
	l.mustDo(state.Revert, second)
	l.mustDo(state.Revert, first)
	l.tick(time.Minute)
	if h := l.s.Host("h1"); h.Rollout != second || h.Phase != rollout.Reverting {
		t.Errorf("h1 is %+v", h)
	}
	l.tick(time.Hour)
	l.wantPhase(first, rollout.PhaseReverted)
	l.wantPhase(second, rollout.PhaseReverted)
	if boots := l.hosts["h1"].deed.boots; boots != 4 {
		t.Errorf("h1 acted %d times, want two updates and two undos", boots)
	}
	l.checkReplay()
}

func TestMetricsHoldAPackageRollout(t *testing.T) {
	l := newPackageLab(t, 3)
	id := l.begin(updateAll + "waves: [{size: 1, soak: 10m}, {size: 100%, soak: 10m}]\ngate: {metrics: [{query: errors, max: 1}]}")
	l.tick(8 * time.Minute)
	l.v.Metrics = map[string][]gate.Metric{id: {{Whole: true, Worst: 7}}}
	l.tick(time.Hour)
	if l.wantCode(id, reason.RuleMetrics); l.s.Rollout(id).Taken(1) > 0 {
		t.Error("the second wave began")
	}
}

func TestRestartedAgentKeepsAnOldRolloutComplete(t *testing.T) {
	l := newPackageLab(t, 2)
	id := l.begin(updateAll)
	l.tick(time.Hour)
	l.pendingOn(l.ids)
	l.begin("name: s\ntarget: {restart: app.service}\nunavailable: 100%\n")
	l.tick(time.Hour)
	l.hosts["h1"].report.Updates = wire.Updates{}
	l.tick(0)
	if c := l.tally(id); !c.All() {
		t.Error(c.Text)
	}
}

func TestNextHostsDownloadAhead(t *testing.T) {
	l := newPackageLab(t, 7)
	var u index.Upcoming
	id := l.begin("name: p\ntarget: {packages: all}\nunavailable: 1\nwaves: [{size: 5, soak: 1h}, {size: 100%}]")
	for l.tick(0); l.s.Rollout(id).Taken(0) < 2; { // until the canary has passed
		l.beat(30 * time.Second)
	}
	for _, want := range []int{2, 2, 1, 0} { // never beyond the open wave
		u.Refresh(l.v.At(l.s, l.now))
		if len(u.Sets) != want {
			t.Fatalf("%d hosts download ahead, want %d", len(u.Sets), want)
		}
		r := l.s.Rollout(id)
		for taken, end := r.Taken(0), l.now.Add(time.Hour); want > 0 && r.Taken(0) == taken && l.now.Before(end); {
			l.beat(10 * time.Second)
		}
		for _, host := range l.ids {
			if set := l.s.PackageSet(host); want > 0 && set != nil && (u.Sets[host] == nil || set.Digest() != u.Sets[host].Digest()) {
				t.Errorf("%s was admitted next, but had not been told to download", host)
			}
		}
	}
}
