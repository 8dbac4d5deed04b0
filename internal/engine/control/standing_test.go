package control

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const week = 7 * 24 * time.Hour

// scheduled is a lab with one stored policy. It begins on a Saturday at 09:00 UTC.
type scheduled struct {
	*lab
	x command.Scheduler
}

func newScheduled(t *testing.T, rest string) *scheduled {
	l := &scheduled{lab: newNeedyLab(t)}
	l.change(state.PolicyChange{Kind: state.PolicyApply, Text: "name: p\nwaves: [{size: 100%, soak: 10m}]\nunavailable: 100%\n" + rest, Due: !strings.Contains(rest, "schedule")})
	return l
}

func (l *scheduled) change(c state.PolicyChange) {
	l.t.Helper()
	c.Name = "p"
	if _, err := l.do(state.Command{Verb: state.Policy, By: "op", Standing: &c}); err != nil {
		l.t.Fatal(err)
	}
}

// run lets time pass with the scheduler at work, and then checks the number of rollouts and the last outcome.
func (l *scheduled) run(d time.Duration, rollouts int, outcome state.Kind, code reason.Code) {
	l.t.Helper()
	for end := l.now.Add(d); l.now.Before(end); l.beat(max(time.Minute, d/2000)) {
		for rec := l.x.Next(l.s, l.v.Inventory, l.now); !rec.Empty(); rec = l.x.Next(l.s, l.v.Inventory, l.now) {
			l.commit(rec)
		}
	}
	if got := l.s.Standing["p"].Outcome; l.s.Begun != rollouts || got.Kind != outcome || got.Code != code {
		l.t.Fatalf("at %s: %d rollouts and %+v, want %d and %s %s", l.now, l.s.Begun, got, rollouts, outcome, code)
	}
}

// restart loses everything but the state, and lets time pass without a server.
func (l *scheduled) restart(down time.Duration) {
	data, err := l.s.Snapshot()
	if err == nil {
		l.s, err = state.Restore(data)
	}
	if err != nil {
		l.t.Fatal(err)
	}
	l.x, l.now = command.Scheduler{}, l.now.Add(down)
	l.v.Listen(l.now)
}

func TestWeeklyPolicy(t *testing.T) {
	l := newScheduled(t, "target: {restart: needed}\nschedule: Sat 10:00")
	l.run(time.Hour, 0, "", "")
	l.run(time.Minute, 1, state.Started, "")
	l.restart(0)
	l.run(week-time.Hour, 1, state.Started, "")
	l.restart(3*week + 24*time.Hour)
	l.run(time.Hour, 2, state.Started, "") // once for all that were missed
	l.hosts["h2"].report.Pending = wire.Pending{}
	l.run(week, 2, state.Idle, reason.NothingToDo)
	l.hosts["h2"].report.Pending.Restart = []string{"a.service"}
	l.change(state.PolicyChange{Kind: state.PolicySuspend})
	l.run(week, 2, "", "")
	l.change(state.PolicyChange{Kind: state.PolicyResume})
	l.run(time.Hour, 2, "", "")
	l.change(state.PolicyChange{Kind: state.PolicyRun})
	l.run(time.Minute, 3, state.Started, "")
	l.checkReplay()
}

func TestRunOutsideItsHoursIsMissed(t *testing.T) {
	l := newScheduled(t, "target: {restart: needed}\nschedule: Sat 10:00-12:00")
	l.restart(4 * time.Hour)
	l.run(time.Hour, 0, state.Stuck, reason.RunMissed)
	l.restart(week - 3*time.Hour)
	l.run(5*time.Minute, 1, state.Started, "")
}

func TestPausedRunMakesThePolicyStuck(t *testing.T) {
	l := newScheduled(t, "target: {restart: needed}\nschedule: Sat 09:01")
	l.run(2*time.Minute, 1, state.Started, "")
	if _, err := l.do(state.Command{Verb: state.Pause, Rollout: "r1"}); err != nil {
		t.Fatal(err)
	}
	l.run(week+30*time.Minute, 1, state.Blocked, reason.PreviousRunStopped)
	l.run(time.Hour, 1, state.Stuck, reason.PreviousRunStopped)
	if _, err := l.do(state.Command{Verb: state.Abort, Rollout: "r1"}); err != nil {
		t.Fatal(err)
	}
	l.run(24*time.Hour, 1, state.Idle, reason.RunMissed) // not at an unscheduled hour
	l.run(6*24*time.Hour, 2, state.Started, "")
}

func TestContinuousPolicy(t *testing.T) {
	l := newScheduled(t, "target: {restart: needed}\nschedule: continuous")
	l.run(5*time.Minute, 1, state.Started, "")
	if _, err := l.do(state.Command{Verb: state.Abort, Rollout: "r1"}); err != nil {
		t.Fatal(err)
	}
	l.run(50*time.Minute, 1, state.Started, "")
	l.run(15*time.Minute, 2, state.Started, "")
	l.hosts["h2"].report.Pending = wire.Pending{}
	l.run(time.Hour, 2, state.Started, "")
	records := len(l.log)
	if l.run(time.Hour, 2, state.Started, ""); len(l.log) != records {
		t.Errorf("an hour with nothing to do wrote %d records", len(l.log)-records)
	}
	h3 := &l.hosts["h3"].report
	h3.Pending.Restart, h3.Stopped = []string{"a.service"}, true
	l.run(2*time.Hour, 2, state.Idle, reason.HostsNotReady) // it would serve the others
	for _, h := range l.hosts {
		h.report.Pending.Restart, h.report.Stopped = []string{"a.service"}, true
	}
	l.run(30*time.Minute, 2, state.Blocked, reason.HostsNotReady)
	l.run(time.Hour, 2, state.Stuck, reason.HostsNotReady)
	h3.Stopped = false
	l.run(5*time.Minute, 3, state.Started, "")
}

func TestPolicyWithoutScheduleRunsOnce(t *testing.T) {
	l := newScheduled(t, "target: {reboot: always}")
	l.run(time.Minute, 1, state.Started, "")
	l.restart(0)
	l.run(48*time.Hour, 1, state.Started, "")
}

func TestPromoteEndsOneSoak(t *testing.T) {
	l := newLab(t, 3)
	id := l.start("good", "waves: [{size: 1, soak: 24h}, {size: 100%, soak: 24h}]")
	promote := state.Command{Verb: state.Promote, Rollout: id}
	if _, err := l.do(promote); err == nil {
		t.Error("a wave was promoted before its soak")
	}
	l.tick(10 * time.Minute)
	if _, err := l.do(promote); err != nil || len(l.running(digest('a'))) != 1 {
		t.Fatalf("%v, with %v patched", err, l.running(digest('a')))
	}
	if l.tick(time.Hour); len(l.running(digest('a'))) != 3 {
		t.Errorf("%v are patched after the promotion", l.running(digest('a')))
	}
	l.wantPhase(id, rollout.PhaseRunning)
	l.checkReplay()
}

func TestRunThatFindsOnlyBlockedUpdatesSaysSo(t *testing.T) {
	l := &scheduled{lab: newPackageLab(t, 2)}
	l.change(state.PolicyChange{Kind: state.PolicyApply, Text: updateAll + "waves: [{size: 100%, soak: 10m}]", Due: true})
	l.run(time.Hour, 1, state.Started, "")
	l.mustDo(state.Revert, "r1")
	l.change(state.PolicyChange{Kind: state.PolicyRun})
	l.run(30*time.Minute, 1, state.Idle, reason.PackageBlocked)
}
