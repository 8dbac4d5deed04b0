package control

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/measure"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// measuredLab is a package rollout whose hosts send readings when the meter asks for them.
type measuredLab struct {
	*lab
	id       string
	meter    measure.Meter
	began    time.Time
	counters map[fleet.HostID]wire.Counters
	// cost is how many times more processor time the updated service uses. With 0, hosts send no readings.
	cost time.Duration
}

func newMeasuredLab(t *testing.T, hosts int, cost time.Duration) *measuredLab {
	l := &measuredLab{lab: newPackageLab(t, hosts), cost: cost, counters: map[fleet.HostID]wire.Counters{}}
	for id, g := range l.hosts {
		g.report.Services, l.counters[id] = &wire.Services{}, wire.Counters{CPU: time.Hour / 10}
	}
	l.tick(0)
	l.began, l.id = l.now, l.begin(updateAll+"waves: [{size: 1, soak: 1m}, {size: 100%, soak: 1m}]")
	return l
}

// run plays the server and the hosts second by second.
func (l *measuredLab) run(d time.Duration) {
	for range d / time.Second {
		for rec := l.decide(); !rec.Empty(); rec = l.decide() {
			l.commit(rec)
			l.meter.Admitted(l.s, rec)
		}
		l.now = l.now.Add(time.Second)
		for _, id := range l.ids {
			l.serve(id)
		}
		l.meter.Compare(l.s, l.v.Inventory, l.now)
	}
}

func (l *measuredLab) serve(id fleet.HostID) {
	c, uptime := l.counters[id], time.Hour+l.now.Sub(l.began)
	_, updated := l.s.Decided(id).RunsSince(l.s.Rollout(l.id))
	switch {
	case !updated:
		c.CPU += time.Second / 10
	case c.Started == 0:
		c = wire.Counters{Started: uptime, CPU: time.Second}
	default:
		c.CPU += l.cost * time.Second / 10
	}
	l.counters[id] = c
	if l.cost > 0 && l.meter.Order(id).Every > 0 {
		l.meter.Add(l.v.Host(id), &wire.Usage{Uptime: uptime, Units: map[string]wire.Counters{"nginx.service": c}}, l.now)
	}
	report := &l.hosts[id].report
	if d := l.s.Desired(id); d.Nonce != "" {
		report.Generation, report.Nonce, report.Phase = d.Generation, d.Nonce, wire.PhaseApplied
	}
	l.v.Report(*report, l.now)
}

func (l *measuredLab) measured() (n int) {
	for _, id := range l.ids {
		if l.meter.Order(id).Every > 0 {
			n++
		}
	}
	return n
}

func (l *measuredLab) wantHeldAtTheCanary() {
	l.t.Helper()
	l.wantCode(l.id, reason.RuleResourceUse)
	if r := l.s.Rollout(l.id); r.Exposure.Exposed != 1 || len(r.Canaries) != 1 || !strings.Contains(r.Hold.Text, "20% of a core, against 10% before") {
		l.t.Fatalf("%d hosts have the update, the canaries are %v, and the hold is %q", r.Exposure.Exposed, r.Canaries, r.Hold.Text)
	}
}

func TestResourceHoldOutlastsItsMeasurementsUntilResumed(t *testing.T) {
	l := newMeasuredLab(t, 4, 2)
	l.run(3 * time.Minute)
	l.wantHeldAtTheCanary()
	l.meter, l.v.Resources = measure.Meter{}, nil // the server restarts
	l.run(time.Minute)
	l.wantHeldAtTheCanary()
	if _, err := l.do(state.Command{Verb: state.Resume, Rollout: l.id, By: "op"}); err != nil {
		t.Fatal(err)
	}
	l.run(3 * time.Minute)
	l.wantPhase(l.id, rollout.PhaseComplete)
	if got := l.s.Rollout(l.id).Summary(); !strings.HasPrefix(got, "4 hosts passed, despite") {
		t.Errorf("the summary hides the accepted hold: %q", got)
	}
	l.checkReplay()
}

func TestResourceHoldEndsWithItsCause(t *testing.T) {
	l := newMeasuredLab(t, 4, 2)
	l.run(2 * time.Minute)
	l.wantHeldAtTheCanary()
	l.cost = 1
	l.run(4 * time.Minute)
	l.wantPhase(l.id, rollout.PhaseComplete)
}

func TestVerdictClaimsOnlyWhatWasCompared(t *testing.T) {
	const (
		services = "no problems found on 4 hosts; compared services, listening sockets, routes, rules, forwarding, firewall chains, mounts and crashes before and after"
		older    = " on 3; compared failed units, mounts and default routes before and after on 1"
	)
	for cost, want := range []string{services + older, services + "; compared the resource use of 1 host with 3 unchanged hosts"} {
		l := newMeasuredLab(t, 4, time.Duration(cost))
		if cost == 0 {
			l.hosts["h3"].report.Services = nil
		}
		l.run(2*time.Minute + 10*time.Second) // the two soaks
		l.wantPhase(l.id, rollout.PhaseComplete)
		snapshot, err := l.s.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		restored, err := state.Restore(snapshot)
		if err != nil {
			t.Fatal(err)
		}
		if got := explain.Final(restored, l.id).Summary; got != want {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	}
}

func TestFewHostsAreMeasuredAndOnlyDuringTheRollout(t *testing.T) {
	l := newMeasuredLab(t, 60, 1)
	l.run(30 * time.Second)
	if n := l.measured(); n != 7 {
		t.Errorf("%d hosts are measured, want the canary and 6 others", n)
	}
	l.run(time.Minute)
	if n := l.measured(); n != 9 {
		t.Errorf("%d hosts are measured, want the canary and 8 of the last wave", n)
	}
	l.run(time.Minute)
	l.wantPhase(l.id, rollout.PhaseComplete)
	if n := l.measured(); n != 0 || len(l.v.Resources) != 0 {
		t.Errorf("after the rollout, %d hosts are measured and %d results are kept", n, len(l.v.Resources))
	}
}
