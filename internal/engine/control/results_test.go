package control

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func (l *lab) status(id string) explain.Status {
	st, _ := explain.StatusOf(l.s, l.v, id, l.now)
	return st
}

// settledFigures is what must not change once a rollout has finished.
type settledFigures struct {
	State    rollout.State
	Finished time.Time
	Tally    tally.Tally
	Waves    []explain.WaveStatus
}

func figuresOf(st explain.Status) settledFigures {
	return settledFigures{st.State(), st.Finished, st.Tally, st.Waves}
}

func TestResultNeverChanges(t *testing.T) {
	for want, mode := range map[rollout.State]fleet.Mode{rollout.State(rollout.PhaseComplete): fleet.ModeAct, rollout.StateIncomplete: fleet.ModeObserve} {
		t.Run(string(want), func(t *testing.T) {
			l := newLab(t, 4)
			l.hosts["h4"].report.Mode = mode
			l.tick(0)
			id := l.finish(policyFor("good", oneWave))
			first := figuresOf(l.status(id))
			if first.State != want || first.Tally.Of != 4 {
				t.Fatalf("got %+v", first)
			}
			same := func(after string) {
				t.Helper()
				l.tick(time.Hour)
				if diff := cmp.Diff(first, figuresOf(l.status(id))); diff != "" {
					t.Fatalf("after %s (-want +got):\n%s", after, diff)
				}
			}
			l.join("late", nil)
			l.join("observer", nil).report.Mode = fleet.ModeObserve
			l.hosts["h4"].report.Mode = fleet.ModeAct
			same("hosts came late")
			if c := l.status(id).Coverage; c.Have != 5 || c.Of != 6 || c.Lacks[0].Code != reason.ObserveMode {
				t.Errorf("coverage %+v", c)
			}
			l.mustDo(state.Pause, id)
			same("a pause")
			l.mustDo(state.Resume, id)
			same("a resume")
			l.tick(48 * time.Hour)
			l.hosts["h1"].silent = true
			l.remove("h2")
			same("hosts left")
			if c := l.status(id).Coverage; c.Have != 3 || c.Offline != 1 || c.Of != 5 {
				t.Errorf("coverage %+v", c)
			}
			l.checkReplay()
			l.restart()
			same("a restart")
			if _, err := l.do(state.Command{Verb: state.Start, By: "op", Policy: policyFor("bad", oneWave), Supersede: []string{id}}); err != nil {
				t.Fatal(err)
			}
			same("a newer rollout superseded it")
			data, err := json.Marshal(explain.Final(l.s, id))
			var archived explain.Status
			if err != nil || json.Unmarshal(data, &archived) != nil {
				t.Fatalf("cannot archive: %v", err)
			}
			if diff := cmp.Diff(first, figuresOf(archived.Archived())); diff != "" {
				t.Errorf("in the archive (-want +got):\n%s", diff)
			}
		})
	}
}

func TestLaterAbortKeepsTheResult(t *testing.T) {
	l := newLab(t, 3)
	id := l.finish(policyFor("good", oneWave))
	first := figuresOf(l.status(id))
	l.mustDo(state.Abort, id)
	l.tick(time.Hour)
	for _, st := range []explain.Status{l.status(id), explain.Final(l.s, id).Archived()} {
		if diff := cmp.Diff(first, figuresOf(st)); diff != "" || !st.Halted() || st.Code != reason.Operator {
			t.Errorf("halted %v, code %q (-want +got):\n%s", st.Halted(), st.Code, diff)
		}
	}
}

func TestLaterRevertHasItsOwnResult(t *testing.T) {
	l := newLab(t, 3)
	id := l.finish(policyFor("good", oneWave))
	first := *l.status(id).Result
	l.mustDo(state.Revert, id)
	l.tick(time.Hour)
	st := l.status(id)
	if !cmp.Equal(first, *st.Result) || st.Revert == nil || st.Revert.Counts != (rollout.Counts{Of: 3, Reverted: 3}) || !st.Revert.At.After(first.At) || st.Tally.Counts != st.Revert.Counts {
		t.Errorf("result %+v, revert %+v", st.Result, st.Revert)
	}
	l.checkReplay()
}

func TestResultWaitsForStragglers(t *testing.T) {
	l := newLab(t, 3)
	l.hosts["h2"].asleep = true
	id := l.start("good", "waves: [{size: 100%, soak: 0, stragglers: 1}]")
	for i := 0; i < 100 && l.s.Rollout(id).Phase != rollout.PhaseComplete; i++ {
		l.tick(30 * time.Second)
	}
	l.wantPhase(id, rollout.PhaseComplete)
	if st := l.status(id); st.Ended() || st.Result != nil {
		t.Fatalf("it has ended without h2: %+v", st.Result)
	}
	l.hosts["h2"].asleep = false
	l.tick(time.Minute)
	if x := l.s.Rollout(id).Result; x == nil || x.Counts != (rollout.Counts{Have: 3, Of: 3}) {
		t.Errorf("got %+v", x)
	}
}

func TestOfflineHostIsNotDone(t *testing.T) {
	l := newPackageLab(t, 3)
	l.update("2")
	l.hosts["h2"].silent = true
	l.tick(48 * time.Hour)
	l.pendingOn([]fleet.HostID{"h1", "h3"}, "nginx=3")
	id := l.finish(updateAll + "waves: [{size: 100%, soak: 0, stragglers: 1}]\n")
	if c := l.status(id).Tally; c.Have != 2 || c.Of != 3 || c.Lacks[0].Code != reason.HostOffline {
		t.Errorf("got %+v", c)
	}
}

func TestHostWithAnIsolatedUpdateHasFailed(t *testing.T) {
	l := newPackageLab(t, 1)
	l.hosts["h1"].report.Protocol = wire.UpdatesProtocol
	l.pendingOn(l.ids, "app=2", "nginx=2")
	id := l.begin(updateAll + oneWave)
	l.turn()
	app := l.s.PackageSet("h1").Packages[:1]
	l.endOrder("h1", wire.PhaseApplied, "", &wire.UpdateResult{Changed: true, LeftOut: []packages.LeftOut{{Packages: app, Code: reason.PackageUnhealthy}}})
	for _, when := range []string{"running", "aborted"} {
		if got := l.status(id).Tally.Counts; got != (rollout.Counts{Of: 1, Failed: 1}) {
			t.Errorf("%s: got %+v", when, got)
		}
		if when == "running" {
			l.mustDo(state.Abort, id)
		}
	}
}

func TestNewerPatchCoversOnlyIfItHasTheFixes(t *testing.T) {
	for want, cves := range [][]string{{"CVE-2099-0002"}, {"CVE-2099-0001", "CVE-2099-0002"}} {
		l := newLab(t, 1)
		l.v.Bundle(digest('c'), bundle.Manifest{Name: "first", Kernel: kernelA, CVEs: []string{"CVE-2099-0001"}}, false)
		l.v.Bundle(digest('d'), bundle.Manifest{Name: "second", Kernel: kernelA, CVEs: cves}, false)
		id := l.finish(policyFor("first", oneWave))
		l.finish(policyFor("second", oneWave))
		if c := l.status(id).Coverage; c.Of != 1 || c.Have != want || c.Newer != want {
			t.Errorf("%v: got %+v", cves, c)
		}
	}
}

func TestOnlyHostsLeftBehindWithoutANeedGetAttention(t *testing.T) {
	l := newRebootLab(t, 3)
	l.hosts["h3"].report.Mode = fleet.ModeObserve
	l.tick(0)
	attention := func() (ids []string) {
		for _, s := range explain.Shortfalls(l.s, l.v, l.now) {
			if s.Attention {
				ids = append(ids, s.Rollout)
			}
		}
		return ids
	}
	l.finish(policyFor("good", oneWave))
	restart := l.finish("name: app\ntarget: {restart: app.service}\nunavailable: 3\n" + oneWave)
	if got := attention(); !cmp.Equal(got, []string{restart}) {
		t.Errorf("got %v, want %s", got, restart)
	}
	l.hosts["h3"].report.Mode = fleet.ModeAct
	l.tick(time.Hour)
	l.join("late", nil).report.Mode = fleet.ModeObserve
	l.tick(time.Hour)
	if got := attention(); got != nil {
		t.Errorf("a late host has reopened %v", got)
	}
}

func TestRolloutOfAnEarlierReleaseGetsAResultOnce(t *testing.T) {
	l := newLab(t, 3)
	id := l.finish(policyFor("good", oneWave))
	want := l.status(id).Result
	l.tick(48 * time.Hour)
	l.finish(policyFor("bad", oneWave))
	l.hosts["h1"].silent = true
	l.join("late", nil).report.Mode = fleet.ModeObserve
	l.v.Host("late").Joined = l.now
	l.tick(time.Hour)
	l.s.Rollout(id).Result = nil
	l.turn()
	if diff := cmp.Diff(want, l.s.Rollout(id).Result); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestArchiveOfAnEarlierReleaseHasAResult(t *testing.T) {
	for data, want := range map[string]rollout.State{
		`{"phase":"complete","tally":{"have":0,"of":0}}`:                                  rollout.State(rollout.PhaseComplete),
		`{"phase":"complete","tally":{"have":0,"of":1},"waves":[{"hosts":{"failed":1}}]}`: rollout.StateIncomplete,
	} {
		var st explain.Status
		if err := json.Unmarshal([]byte(data), &st); err != nil {
			t.Fatal(err)
		}
		if st = st.Archived(); st.State() != want || !st.Ended() || st.Tally.Failed != st.Tally.Of {
			t.Errorf("%s: got %s, %+v", data, st.State(), st.Tally)
		}
	}
}

func TestResultAfterAnUpgradeNeedsNoReports(t *testing.T) {
	for name, before := range map[string]func(*lab){
		"just finished": func(*lab) {},
		"days old":      func(l *lab) { l.tick(48 * time.Hour) },
		"many rollouts ago": func(l *lab) {
			for range 10 {
				l.tick(48 * time.Hour)
				l.finish("name: app\ntarget: {restart: app.service}\nunavailable: 3\n" + oneWave)
			}
		},
	} {
		for reports, stored := range map[string]wire.Report{"none": {}, "outdated": {Boot: "boot", Kernel: kernelA, Mode: fleet.ModeAct}} {
			t.Run(name+"/"+reports, func(t *testing.T) {
				l := newRebootLab(t, 4)
				l.hosts["h1"].report.Mode = fleet.ModeObserve
				l.tick(0)
				id := l.finish(policyFor("good", oneWave))
				before(l)
				l.s.Rollout(id).Result = nil
				for host, g := range l.hosts {
					g.silent, stored.Host = true, host
					l.v.Host(host).Report = stored
				}
				l.restart()
				l.tick(time.Hour)
				if x := l.s.Rollout(id).Result; x == nil || x.Counts != (rollout.Counts{Have: 3, Of: 4}) || x.Lacks[0].Hosts[0] != "h1" {
					t.Errorf("got %+v", x)
				}
			})
		}
	}
}
