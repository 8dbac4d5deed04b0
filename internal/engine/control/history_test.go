package control

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/oklog/ulid/v2"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// history is what is shown of an ended rollout, without the gate, which keeps counting time.
type history struct {
	Selected int
	Tally    tally.Tally
	Waves    []explain.WaveStatus
	Members  []rollout.Member
}

func (l *lab) history(id string) history {
	st, _ := explain.StatusOf(l.s, l.v, id, l.now)
	return history{st.Selected, st.Tally, st.Waves, tally.Members(l.s, l.v.Inventory, l.s.Rollout(id), l.now)}
}

func (l *lab) remove(id fleet.HostID) {
	l.hosts[id].silent = true
	l.v.Forget(id)
}

func TestHistoryOfAnEndedRolloutDoesNotChange(t *testing.T) {
	const slow = "select: env=prod\nwaves: [{size: 1, soak: 10h}, {size: 100%}]"
	for name, end := range map[string]func(l *lab, id string, canary fleet.HostID){
		"aborted":  func(l *lab, id string, _ fleet.HostID) { l.mustDo(state.Abort, id) },
		"reverted": func(l *lab, id string, _ fleet.HostID) { l.mustDo(state.Revert, id) },
		"reverted by the gate": func(l *lab, _ string, canary fleet.HostID) {
			l.panics(canary, wire.Crash{Signature: "x"})
		},
		"superseded": func(l *lab, id string, _ fleet.HostID) {
			next, err := l.do(state.Command{Verb: state.Start, By: "op", Policy: policyFor("good", slow), Supersede: []string{id}})
			if err != nil {
				l.t.Fatal(err)
			}
			l.mustDo(state.Abort, next)
		},
	} {
		for _, removeFirst := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/", removeFirst), func(t *testing.T) {
				l := newLab(t, 5)
				id := l.start("bad", slow)
				l.tick(2 * time.Minute)
				canary := l.running(digest('b'))[0]
				end(l, id, canary)
				l.tick(10 * time.Minute)
				want := l.history(id)
				if !l.s.Rollout(id).Phase.Over() || want.Selected != 5 || len(want.Members) != 5 || want.Waves[1].Goal != 4 {
					t.Fatalf("rollout is %s: %+v", l.s.Rollout(id).Phase, want)
				}
				same := func(after string) {
					t.Helper()
					l.tick(time.Minute)
					if diff := cmp.Diff(want, l.history(id)); diff != "" {
						t.Fatalf("after %s (-want +got):\n%s", after, diff)
					}
				}
				l.join("late", fleet.Labels{"env": "prod"})
				same("a host joined")
				for _, h := range l.ids[:3] {
					l.v.Enrol(h, string(h), fleet.Labels{"env": "test"}, fleet.ModeAct)
				}
				same("hosts were relabelled")
				if removeFirst {
					l.remove(canary)
					same("the canary was removed")
				}
				l.finish(policyFor("good", oneWave))
				same("another rollout took the hosts")
				for _, h := range l.ids[:5] {
					l.remove(h)
				}
				same("its hosts were removed")
				l.checkReplay()
				snapshot, err := l.s.Snapshot()
				if err != nil {
					t.Fatal(err)
				}
				if l.s, err = state.Restore(snapshot); err != nil {
					t.Fatal(err)
				}
				same("a restart")
				if final := explain.Final(l.s, id); final.Selected != 5 || !cmp.Equal(final.Waves, want.Waves) {
					t.Errorf("archived as %+v", final)
				}
			})
		}
	}
}

// Records of older servers have no scope. Hosts that joined later are told apart by their IDs.
func TestOldEndedRolloutIgnoresLaterHosts(t *testing.T) {
	l := newLab(t, 0)
	join := func() {
		l.join(fleet.HostID(strings.ToLower(ulid.MustNew(ulid.Timestamp(l.now), nil).String())), nil)
		l.tick(time.Minute)
	}
	join()
	join()
	id := l.start("good", canaryThenAll)
	l.tick(time.Minute)
	rec := l.s.NextRecord(l.now)
	rec.Command = &state.Command{Verb: state.Abort, By: "op", Rollout: id}
	l.commit(rec)
	l.tick(time.Minute)
	join()
	if got := l.history(id); got.Selected != 2 || len(got.Members) != 2 || l.s.Rollout(id).Scope != nil {
		t.Errorf("got %+v, want the 2 hosts from before the abort", got)
	}
}

func TestScopeOfALargeFleetHasExactCounts(t *testing.T) {
	const hosts = rollout.MaxListed + 200
	l := newLab(t, hosts)
	id := l.start("good", canaryThenAll)
	l.beat(time.Second)
	l.mustDo(state.Abort, id)
	l.join("late", nil)
	got := l.history(id)
	if got.Selected != hosts || got.Tally.Lacks[0].N != hosts-1 || len(got.Members) != rollout.MaxListed+1 {
		t.Errorf("%d hosts, %d not started, %d listed", got.Selected, got.Tally.Lacks[0].N, len(got.Members))
	}
}

// The server shows a host as offline before the rollout's own timeout has passed.
func TestOfflineHostIsExplainedAsOffline(t *testing.T) {
	for _, away := range []time.Duration{3 * time.Minute, 7 * time.Minute} {
		l := newLab(t, 10)
		l.start("good", "waves: [{size: 100%, soak: 1h}]")
		l.beat(time.Second)
		for _, g := range l.hosts {
			g.silent = true
		}
		l.tick(away)
		for _, id := range l.ids {
			e := explain.Explain(l.s, l.v, id, l.now)
			if !strings.HasPrefix(e.Reason, "the host is offline") || e.Phase == rollout.Waiting && e.Kind != eligible.KindSilent {
				t.Errorf("%s, %s for %s: %s (%s)", id, e.Phase, away, e.Reason, e.Kind)
			}
		}
	}
}

// An agent calls a patch proven after 10 minutes by default. Until minute 5 nothing tells a
// power cut from a patch that kills without a trace, so the rollout holds but reverts nothing.
func TestPowerCutAfterACompleteRollout(t *testing.T) {
	for after, holds := range map[time.Duration]bool{time.Minute: true, 10 * time.Minute: false} {
		l := newLab(t, 3)
		id := l.start("good", oneWave)
		l.tick(after)
		l.hosts["h2"].silent = true
		l.beat(time.Minute)
		l.reboot("h2")
		l.tick(time.Minute)
		if r := l.s.Rollout(id); r.Phase != rollout.PhaseComplete || (r.Hold.Rule != "") != holds {
			t.Errorf("power cut after %s: rollout is %s, hold %q", after, r.Phase, r.Hold)
		}
	}
}
