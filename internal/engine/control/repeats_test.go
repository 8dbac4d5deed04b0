package control

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// A fix that 200 hosts have run for months, with a panic here and there. However many
// hosts had one, another that panics again and again takes it off nobody else.
func TestOneThatPanicsOnIsKnownAfterManyOthers(t *testing.T) {
	l := newLab(t, 200)
	id := l.start("good", "waves: [{size: 100%, soak: 10m}]\ngate: {crashes: {baseline: 0.2}}")
	l.tick(2 * time.Hour)
	for i := range 20 {
		l.beat(7 * 24 * time.Hour)
		l.panics(l.ids[i], wire.Crash{Signature: fmt.Sprint("x", i)})
		l.beat(time.Second)
	}
	for n := range 150 {
		l.hosts["h199"].report.Crashes = nil
		l.panics("h199", wire.Crash{Signature: fmt.Sprint("bad", n)})
		l.beat(15 * time.Minute)
		if r := l.s.Rollout(id); r.Phase != rollout.PhaseComplete {
			t.Fatalf("after %d panics of one host the rollout is %s: %s", n+1, r.Phase, r.Reason)
		}
	}
	l.checkReplay()
}

// What the server keeps of a host does not grow with what that tells: here a fault every
// 11 minutes for two weeks, each with a signature of its own.
func TestStateDoesNotGrowWithOneHost(t *testing.T) {
	l := newLab(t, 12)
	l.start("good", "waves: [{size: 100%, soak: 10m}]")
	l.tick(48 * time.Hour)
	size := func() int {
		data, err := l.s.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		return len(data)
	}
	var first int
	for n := range 14 * 24 * 60 / 11 {
		g := l.hosts["h3"]
		g.report.Crashes = nil
		l.crash("h3", wire.Crash{ID: fmt.Sprint("x", n), Kind: wire.CrashOops, Boot: g.report.Boot, Live: digest('a'), Signature: fmt.Sprintf("%064d", n), Text: strings.Repeat("x", 400)})
		l.beat(11 * time.Minute)
		if n == 200 {
			first = size()
		}
	}
	if now := size(); now > first+first/10 {
		t.Errorf("the state grew from %d to %d bytes by one host", first, now)
	}
}

// A good patch stays on a fleet whose hosts go down now and then, with it or without.
func TestGoodPatchStaysWhereHostsGoDown(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	const n = 600
	l := newLab(t, 0)
	for i := range n {
		l.join(fleet.HostID(fmt.Sprint("h", i)), nil)
	}
	id := l.start("good", "waves: [{size: 3%, soak: 2d}, {size: 10%, soak: 2d}, {size: 50%, soak: 2d}]\ngate: {onInconclusive: continue}")
	rng := rand.New(rand.NewPCG(1, 1))
	for begin, boots := l.now, 0; l.now.Sub(begin) < 6*24*time.Hour; boots++ {
		l.beat(time.Duration(rng.ExpFloat64() * float64(6*24*time.Hour) / n))
		h := l.ids[rng.IntN(n)]
		g := l.hosts[h]
		c := wire.Crash{ID: "fall-" + g.report.Boot, Kind: wire.CrashUnorderedBoot, Boot: g.report.Boot}
		for _, p := range g.report.Live {
			c.Live = p.Bundle
		}
		g.report.Boot, g.report.UptimeS, g.report.Crashes = fmt.Sprintf("boot-%d-%s", boots+2, h), 20, nil
		l.crash(h, c)
		if r := l.s.Rollout(id); r.Phase.Over() && r.Phase != rollout.PhaseComplete || r.Phase == rollout.PhaseReverting {
			t.Fatalf("after %d boots the rollout is %s: %s", boots, r.Phase, r.Reason)
		}
	}
	l.checkReplay()
}
