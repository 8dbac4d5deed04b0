package control

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const storedQuorum = "target: {reboot: needed}\nschedule: Tue 09:00\nbudgets: [{name: q, unavailable: quorum}]\n"

func TestStoredLimitsBindFleetLock(t *testing.T) {
	l := &scheduled{lab: newRebootLab(t, 0)}
	member := l.join("db1", fleet.Labels{"service": "db"})
	l.join("db2", fleet.Labels{"service": "db"})
	l.observer("db3", fleet.Labels{"service": "db"})
	l.observer("web", fleet.Labels{"service": "web"})
	want := func(text string) {
		t.Helper()
		l.tick(time.Second)
		if db, web := Spare(l.s, l.v, "db3", l.now), Spare(l.s, l.v, "web", l.now); web != "" || !strings.Contains(db, text) || (db == "") != (text == "") {
			t.Errorf("db3 gets %q and web %q, want %q and nothing", db, web, text)
		}
	}
	l.store("db", "target: {reboot: needed}\nselect: service=db\nbudgets: [{name: q, groupBy: service, unavailable: quorum}]")
	want("")
	member.report.Health = wire.HealthFailing
	want("budget q of policy db")
	l.store("db", "target: {reboot: needed}\nselect: service=db\nfreezes: [2000-01-01..2099-01-01]")
	want("freeze 2000-01-01..2099-01-01 of policy db")
}

func actingHosts(l *lab) (n int) {
	for _, id := range l.ids {
		if l.s.Host(id).Phase.Acting() {
			n++
		}
	}
	return n
}

func TestQuorumWaitsForUncheckedMembers(t *testing.T) {
	for stored, want := range map[bool]int{false: 3, true: 0} {
		l := &scheduled{lab: newRebootLab(t, 3)}
		for _, h := range l.hosts {
			h.report.Health = wire.HealthUnchecked
		}
		l.tick(time.Second)
		if stored {
			l.store("db", storedQuorum)
		}
		l.begin(toNewKernel + "waves: [{size: 100%}]\nunavailable: 100%")
		l.beat(time.Second)
		if got := actingHosts(l.lab); got != want {
			t.Errorf("quorum stored: %t: %d hosts have started, want %d", stored, got, want)
		}
	}
}

func TestTwoRevertsShareAQuorum(t *testing.T) {
	l := &scheduled{lab: newRebootLab(t, 3)}
	for _, id := range l.ids[:2] {
		l.v.Enrol(id, string(id), fleet.Labels{"is": string(id)}, fleet.ModeAct)
		l.begin(toNewKernel + "waves: [{size: 100%, soak: 1m}]\nunavailable: 100%\nselect: is=" + string(id))
		for range 30 {
			l.tick(time.Minute)
		}
	}
	l.store("db", storedQuorum)
	for _, id := range []string{"r1", "r2"} {
		l.mustDo(state.Revert, id)
	}
	l.beat(time.Second)
	if got := actingHosts(l.lab); got != 1 {
		t.Errorf("%d members revert at once, want 1", got)
	}
}
