package control

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// observer joins a host that the server keeps in observe mode.
func (l *lab) observer(id fleet.HostID, labels fleet.Labels) *guest {
	g := l.join(id, labels)
	g.report.Mode = fleet.ModeObserve
	l.v.Enrol(id, string(id), labels, fleet.ModeObserve)
	return g
}

// A host that only observes may be anybody's: it uses up a budget only where a label
// that was bound to it says that it belongs there.
func TestObserversUseUpNoBudgetButTheirOwn(t *testing.T) {
	down := map[string]func(*guest){
		"it says it is out":     func(g *guest) { g.report.Out, g.deed.sick = true, true },
		"it says it reboots":    func(g *guest) { g.report.Phase = wire.PhasePerforming },
		"it was not seen since": func(g *guest) { g.silent = true },
	}
	for bound, blocks := range map[string]bool{
		"unavailable: 1":                                            false,
		"budgets: [{name: b, unavailable: 1}]":                      false,
		"budgets: [{name: b, select: service!=db, unavailable: 1}]": false,
		"budgets: [{name: b, select: service=web, unavailable: 1}]": true,
		"budgets: [{name: b, groupBy: service, unavailable: 1}]":    true,
		"select: service=web\nunavailable: 1":                       true,
	} {
		for what, fails := range down {
			t.Run(bound+"/"+what, func(t *testing.T) {
				l := newLab(t, 0)
				for i := range 3 {
					l.join(fleet.HostID(fmt.Sprint("h", i)), fleet.Labels{"service": "web"})
				}
				fails(l.observer("x", fleet.Labels{"service": "web"}))
				l.tick(10 * time.Minute)
				l.start("good", "waves: [{size: 100%}]\n"+bound)
				for range 5 {
					l.tick(time.Minute)
				}
				if got := l.running(digest('a')); len(got) != map[bool]int{true: 0, false: 3}[blocks] {
					t.Errorf("%v run it: %+v", got, explain.Explain(l.s, l.v, "h1", l.now).Blocker)
				}
				l.v.Enrol("x", "x", nil, fleet.ModeObserve) // an admin says that it does not belong there
				for range 5 {
					l.tick(time.Minute)
				}
				if got := l.running(digest('a')); len(got) != 3 {
					t.Errorf("%v run it once x has no labels: %+v", got, explain.Explain(l.s, l.v, "h1", l.now).Blocker)
				}
			})
		}
	}
}

// TestSpare: a host that reboots itself waits while a rollout has as many of their service out as may be.
func TestSpare(t *testing.T) {
	l := newRebootLab(t, 0)
	l.join("h0", fleet.Labels{"service": "web"}).report.Abilities = wire.Actions()
	l.observer("x", fleet.Labels{"service": "web"})
	l.observer("other", fleet.Labels{"service": "db"})
	l.tick(time.Minute)
	l.begin(toNewKernel + "select: service=web\nwaves: [{size: 100%}]\nunavailable: 1")
	l.beat(time.Second)
	if why := Spare(l.s, l.v, "x", l.now); !strings.Contains(why, "1 of 2 hosts out of service (limit: 1)") {
		t.Errorf("x may go: %q", why)
	}
	if why := Spare(l.s, l.v, "other", l.now); why != "" {
		t.Errorf("other may not go: %s", why)
	}
}

// Nor do hosts that only observe make room for others to be down.
func TestObserversMakeNoRoom(t *testing.T) {
	for _, bound := range []string{"unavailable: 50%", "budgets: [{name: b, unavailable: 50%}]"} {
		l := newRebootLab(t, 2)
		for i := range 10 {
			l.observer(fleet.HostID(fmt.Sprint("x", i)), nil)
		}
		l.tick(0)
		l.begin(toNewKernel + bound)
		l.beat(time.Second)
		if a, b := l.s.Host("h1"), l.s.Host("h2"); a.Phase.Acting() == b.Phase.Acting() {
			t.Errorf("%s: h1 is %s and h2 is %s", bound, a.Phase, b.Phase)
		}
		l.v.Enrol("x1", "x1", nil, fleet.ModeAct) // now it is one of them
		l.v.Enrol("x2", "x2", nil, fleet.ModeAct)
		l.beat(time.Second)
		if a, b := l.s.Host("h1"), l.s.Host("h2"); !a.Phase.Acting() || !b.Phase.Acting() {
			t.Errorf("%s: h1 is %s and h2 is %s, of four hosts", bound, a.Phase, b.Phase)
		}
	}
}

// Nor does what they say of crashes, from which nothing follows, cost anybody a turn.
func TestCrashesOfObserversWait(t *testing.T) {
	l := newLab(t, 1)
	l.observer("x", nil)
	l.crash("x", wire.Crash{ID: "w", Kind: wire.CrashWarning})
	l.tick(time.Minute)
	if had := l.s.Host("x").Crashes; len(had) != 0 {
		t.Errorf("the log has %v", had)
	}
	turn := newTurn(l.s, l.v, l.now)
	if e := turn.judge.Event(l.v.Host("h1"), l.s.Host("h1"), gate.Crash{Host: "h1", Kind: wire.CrashSilent}, 0); e.Fleet != 1 {
		t.Errorf("what is usual goes by %d hosts", e.Fleet)
	}
	l.v.Enrol("x", "x", nil, fleet.ModeAct)
	l.tick(time.Minute)
	if len(l.s.Host("x").Crashes) != 1 {
		t.Error("what it had before it may act is lost")
	}
}
