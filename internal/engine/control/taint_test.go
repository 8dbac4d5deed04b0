package control

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// badAfterGood is a fleet of three that has run a good patch for a while, of which
// two hosts were given a bad one, faulted under it, and have the good one back.
func badAfterGood(t *testing.T) (l *lab, good, bad string, hit []fleet.HostID) {
	t.Helper()
	l = newLab(t, 3)
	good = l.start("good", canaryThenAll)
	for range 4 {
		l.tick(10 * time.Minute)
	}
	l.wantPhase(good, rollout.PhaseComplete)
	bad = l.start("bad", "waves: [{size: 2, soak: 1h}, {size: 100%, soak: 1h}]")
	l.tick(2 * time.Minute)
	hit = l.running(digest('b'))
	for _, id := range hit {
		l.crash(id, wire.Crash{ID: "oops", Kind: wire.CrashOops, Boot: l.hosts[id].report.Boot, Live: digest('b'), Signature: "sig"})
	}
	l.tick(time.Minute)
	l.wantPhase(bad, rollout.PhaseReverted)
	if n := len(l.running(digest('a'))); len(hit) != 2 || n != 3 {
		t.Fatalf("%v had the bad patch, %d have the good one again", hit, n)
	}
	return l, good, bad, hit
}

// panics ends the host's boot in a panic.
func (l *lab) panics(id fleet.HostID, c wire.Crash) {
	g := l.hosts[id]
	c.ID, c.Kind, c.Boot, c.Live = "boot-"+g.report.Boot, wire.CrashPanic, g.report.Boot, inventory.Loaded(g.report)
	g.report.Boot, g.report.UptimeS = g.report.Boot+"'", 20
	l.crash(id, c)
}

// A kernel that a bad patch has harmed panics later too, when the good one is back:
// that says nothing about the good one.
func TestLaterPanicIsThePatchsThatWasTakenOff(t *testing.T) {
	for _, tt := range []struct {
		name   string
		forget bool // the oopses: the agent alone says what was loaded
		off    wire.Crash
	}{
		{"the kernel had faulted under it", false, wire.Crash{}},
		{"it was loaded in that boot", true, wire.Crash{Off: digest('b')}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l, good, bad, hit := badAfterGood(t)
			l.tick(6 * time.Minute) // their racks count once in five
			for _, id := range hit {
				if tt.forget {
					l.hosts[id].report.Crashes = nil
				}
				l.panics(id, tt.off)
			}
			before := len(l.s.Rollout(bad).Crashed)
			l.tick(20 * time.Minute)
			l.wantPhase(good, rollout.PhaseComplete)
			r := l.s.Rollout(good)
			if n := len(l.running(digest('a'))); n != 3 || len(r.Crashed) != 0 || r.Hold.Rule != "" {
				t.Errorf("%d hosts run the good patch, of which %v is counted, hold %q", n, r.Crashed, r.Hold)
			}
			for _, id := range hit { // they booted: what comes now is the good one's
				l.panics(id, wire.Crash{})
			}
			l.tick(time.Minute)
			l.wantPhase(good, rollout.PhaseReverted)
			if n := len(l.s.Rollout(bad).Crashed); n < before {
				t.Errorf("%d crashes count against the bad patch, %d did before", n, before)
			}
			l.checkReplay()
		})
	}
}

// Whom it is held against depends on the order in which they were there.
func TestCulprit(t *testing.T) {
	l, good, bad, hit := badAfterGood(t)
	h := l.s.Host(hit[0])
	for _, tt := range []struct {
		name      string
		live, off byte
		want      string
	}{
		{"the good one, and nothing else was there", 'a', 0, good},
		{"the good one, back after the bad one", 'a', 'b', bad},
		{"the bad one, which came after the good one", 'b', 'a', bad},
		{"none any more", 0, 'b', bad},
		{"another one that nobody knows", 'a', 'c', good},
	} {
		c := gate.Crash{Kind: wire.CrashPanic}
		if tt.live != 0 {
			c.Live = digest(tt.live)
		}
		if tt.off != 0 {
			c.Off = digest(tt.off)
		}
		if got := strings.Join(Blame(l.s, &h, &wire.Report{}, c), ","); got != tt.want {
			t.Errorf("%s: held against %q, want %q", tt.name, got, tt.want)
		}
	}
	l.commit(state.Record{Seq: l.s.Seq() + 1, At: l.now, Retires: []string{bad}})
	if got := Blame(l.s, &h, &wire.Report{}, gate.Crash{Live: digest('a'), Off: digest('b')}); got != nil {
		t.Errorf("the rollout of the bad one has retired, and it is held against %q", got)
	}
}

// Who goes back to a patch has had it since it got it first, and counts in its
// rollout as before.
func TestGoingBackIsNoNewApply(t *testing.T) {
	l, good, _, hit := badAfterGood(t)
	r, h := l.s.Rollout(good), l.s.Host(hit[0])
	if n := r.Exposure.Running(); n != 3 || r.Exposure.Exposed != 3 {
		t.Errorf("%d hosts count in the exposure, %d ever, want 3", n, r.Exposure.Exposed)
	}
	l.tick(time.Minute)
	if since := h.HadSince(good, gate.Crash{At: l.now}); l.now.Sub(since) < 20*time.Minute {
		t.Errorf("it has the patch since %s, as if it had got it anew", since)
	}
	l.panics(hit[0], wire.Crash{}) // which the oops before it explains
	l.tick(20 * time.Minute)
	l.panics(hit[0], wire.Crash{})
	l.tick(time.Minute)
	if len(r.Crashed) != 1 || r.Crashed[0].After < gate.ApplyWindow {
		t.Errorf("%+v is counted, want one crash long after apply", r.Crashed)
	}
	l.checkReplay()
}

// A kernel that has had a fault is no canary while there is a sound one.
func TestCanaryIsSound(t *testing.T) {
	l := newLab(t, 10)
	l.tick(time.Minute)
	for _, id := range l.ids[:9] {
		l.crash(id, wire.Crash{ID: "oops", Kind: wire.CrashOops, Boot: l.hosts[id].report.Boot, Signature: "sig"})
	}
	l.tick(time.Minute)
	l.start("good", canaryThenAll)
	l.tick(time.Minute)
	l.tick(time.Minute)
	if got := l.running(digest('a')); !slices.Equal(got, l.ids[9:]) {
		t.Errorf("the canary is %v, want %v", got, l.ids[9:])
	}
}
