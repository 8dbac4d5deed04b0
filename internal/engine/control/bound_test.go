package control

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// longID is a host id of the greatest length.
func longID(n int) fleet.HostID { return fleet.HostID(fmt.Sprintf("h%062d", n)) }

// TestRecordsFitTheLog: whatever happens to how many hosts at once, and whatever
// they say of it, each record fits the log and all of it is decided in the end.
// commit fails on a record that is too long.
func TestRecordsFitTheLog(t *testing.T) {
	labels := fleet.Labels{"env": "prod"}
	for _, d := range []string{"pdu", "rack", "switch", "power", "row", "room", "zone", "dc", "region"} {
		labels[d] = strings.Repeat("<", 300)
	}
	for _, tt := range []struct {
		name  string
		hosts int
		does  func(l *lab, g *guest, i int)
		want  func(h state.Host) bool
	}{
		{"fail with reasons of their own", 2000, func(_ *lab, g *guest, i int) {
			g.asleep = true
			g.report.Generation, g.report.Phase, g.report.Reason = 2, wire.PhaseFailed, fmt.Sprint(i, strings.Repeat("<", 1000))
		}, func(h state.Host) bool { return h.Phase == rollout.Failed || h.Phase == rollout.Reverted }},
		{"crash with texts of their own", 250, func(l *lab, g *guest, i int) {
			for n := range 5 {
				l.crash(g.report.Host, wire.Crash{ID: strings.Repeat("<", 120) + fmt.Sprint(n), Kind: wire.CrashOops, Live: digest('a'),
					Signature: fmt.Sprint(i, strings.Repeat("&", 120)), Text: strings.Repeat("\x01", 4000)})
			}
		}, func(h state.Host) bool { return len(h.Crashes) == 5 }},
		{"report generations that nobody gave", 6000, func(_ *lab, g *guest, i int) {
			g.report.Generation = 1<<61 + uint64(i)
			g.report.Live = []wire.LivePatch{{Name: "afloat", Enabled: true, Bundle: digest('c')}}
		}, func(h state.Host) bool { return h.Generation > 1<<61 }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := newLab(t, 0)
			for i := range tt.hosts {
				l.join(longID(i), labels)
			}
			l.start("good", "waves: [{size: 100%}]")
			for i, id := range l.ids {
				l.v.Report(l.hosts[id].report, l.now)
				tt.does(l, l.hosts[id], i)
			}
			l.turns()
			for _, id := range l.ids {
				l.v.Report(l.hosts[id].report, l.now)
			}
			l.turns()
			for _, id := range l.ids {
				if h := l.s.Host(id); !tt.want(h) {
					t.Fatalf("host %s was left out: %+v", id, h)
				}
			}
		})
	}
}

// step lets time pass; hosts obey and report once.
func (l *lab) step(d time.Duration) {
	l.t.Helper()
	l.now = l.now.Add(d)
	for _, id := range l.ids {
		l.obey(id, l.hosts[id])
		l.v.Report(l.hosts[id].report, l.now)
	}
	l.turns()
}

// turns decides until nothing follows, as turn, without the second look at each record.
func (l *lab) turns() {
	l.t.Helper()
	for range 1000 {
		rec := Decide(l.s, l.v, l.now)
		if rec.Empty() {
			return
		}
		l.commit(rec)
	}
	l.t.Fatal("decisions do not end")
}

// TestPowerCutAfterManyRollouts: each crash names the rollouts whose hosts stood by.
func TestPowerCutAfterManyRollouts(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	l := newLab(t, 250)
	for range 110 {
		id := l.start("good", "waves: [{size: 100%, soak: 1s}]")
		for range 30 {
			if l.s.Rollout(id).Phase != rollout.PhaseComplete {
				l.step(2 * time.Second)
			}
		}
		l.wantPhase(id, rollout.PhaseComplete)
	}
	for _, id := range l.ids {
		g := l.hosts[id]
		g.report.Boot = "boot-2-" + string(id)
		l.crash(id, wire.Crash{ID: "cut", Kind: wire.CrashUnorderedBoot, Text: strings.Repeat("x", 400)})
		l.v.Report(g.report, l.now)
	}
	l.turns()
	for _, id := range l.ids {
		if len(l.s.Host(id).Crashes) != 1 {
			t.Fatalf("the crash of host %s was left out", id)
		}
	}
}

func TestLongWordsOfOperatorsAreRefused(t *testing.T) {
	l := newLab(t, 1)
	long := strings.Repeat("<", state.MaxPolicy)
	comment := strings.Repeat("#<<<<<<<<<<<<<<\n", state.MaxPolicy/16)
	const waves = "waves: [{size: 100%}]\n"
	for name, c := range map[string]state.Command{
		"policy": {Verb: state.Start, Policy: policyFor("good", waves+comment)},
		"reason": {Verb: state.Release, Host: "h1", Reason: long},
	} {
		c.By = long
		if _, err := l.do(c); err == nil || len(err.Error()) > 1000 {
			t.Errorf("%s: %.200v", name, err)
		}
	}
	if _, err := l.do(state.Command{Verb: state.Start, By: long, Reason: long[:state.MaxSaid], Policy: policyFor("good", waves+comment[100*16:])}); err != nil {
		t.Errorf("the longest policy: %.200v", err)
	}
}
