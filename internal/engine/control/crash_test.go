package control

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// reboot lets a host come back with another boot id, seconds after its kernel
// started, and with the unordered boot in its report.
func (l *lab) reboot(id fleet.HostID) {
	g := l.hosts[id]
	g.silent = false
	ended := g.report.Boot
	g.report.Boot, g.report.UptimeS = "boot-2-"+string(id), 20
	c := wire.Crash{ID: "boot-" + string(id), Kind: wire.CrashUnorderedBoot, Boot: ended}
	for _, p := range g.report.Live {
		c.Live = p.Bundle
	}
	l.crash(id, c)
}

// A rack that loses power is one crash, although its hosts come back minutes
// apart: what counts is when they fell silent.
func TestRackComingBackSlowlyIsOneCrash(t *testing.T) {
	l := newLab(t, 12) // h1, h5 and h9 are in rack r0
	l.start("good", "waves: [{size: 100%, soak: 2h}]")
	l.tick(time.Minute)
	l.tick(30 * time.Minute)
	rack := []fleet.HostID{"h1", "h5", "h9"}
	for _, id := range rack {
		l.hosts[id].silent = true
	}
	for _, id := range rack {
		l.tick(4 * time.Minute)
		l.reboot(id)
		l.v.Heard(id, l.now) // its request for orders comes before its report
		l.tick(0)
	}
	r := l.s.Rollouts()[0]
	if len(r.Crashed) != 0 || r.Boots.Count != 1 {
		t.Errorf("%d crashes and %d boots counted, want one boot", len(r.Crashed), r.Boots.Count)
	}
	l.checkReplay()
}

// Silence is no crash: a host counts once it comes back and tells of its boot.
func TestSilentHostCountsOnce(t *testing.T) {
	l := newLab(t, 12)
	l.start("good", "waves: [{size: 100%, soak: 2h}]")
	l.tick(time.Minute)
	l.tick(30 * time.Minute)
	l.hosts["h2"].silent = true
	for range 20 {
		l.tick(time.Minute)
	}
	r := l.s.Rollouts()[0]
	if len(r.Crashed) != 0 || r.Boots.Count != 0 {
		t.Fatalf("after 20 minutes of silence %d boots are counted, want none", r.Boots.Count)
	}
	l.tick(10 * time.Minute)
	l.reboot("h2")
	l.tick(time.Minute)
	if r := l.s.Rollouts()[0]; r.Boots.Count != 1 {
		t.Errorf("after it came back: %d boots, want 1", r.Boots.Count)
	}
	l.checkReplay()
}

// Two hosts of a rack that has mostly not got the patch and stays up are two
// crashes: the rack had no part in them.
func TestRackThatStoodIsNoExcuse(t *testing.T) {
	l := newLab(t, 80) // 20 in each of 4 racks
	l.start("good", "waves: [{size: 8, soak: 2h}, {size: 100%}]")
	l.tick(time.Minute)
	l.tick(30 * time.Minute)
	var hit []fleet.HostID
	byRack := map[string][]fleet.HostID{}
	for _, id := range l.v.Hosts() {
		if l.s.Host(id).Live == "" {
			continue
		}
		rack := l.v.Host(id).Labels["rack"]
		if byRack[rack] = append(byRack[rack], id); len(byRack[rack]) == 2 && hit == nil {
			hit = byRack[rack]
		}
	}
	for _, id := range hit {
		l.hosts[id].silent = true
	}
	for _, id := range hit {
		l.tick(3 * time.Minute)
		l.reboot(id)
		l.tick(0)
	}
	if r := l.s.Rollouts()[0]; len(hit) != 2 || r.Boots.Count != 2 {
		t.Errorf("%d boots counted of %v, want both", r.Boots.Count, hit)
	}
	l.checkReplay()
}

// A host that crashed without the patch, and then with it, is a crash with the
// patch, however soon after the other.
func TestEarlierCrashHidesNothing(t *testing.T) {
	l := newLab(t, 3)
	id := l.start("good", "waves: [{name: canary, size: 1, soak: 2m}, {size: 100%, soak: 1h}]")
	l.tick(time.Second)
	var late fleet.HostID
	for _, h := range l.ids {
		if l.s.Host(h).Live == "" {
			late = h
		}
	}
	l.crash(late, wire.Crash{ID: "before", Kind: wire.CrashOops, Boot: "boot-1"})
	for range 7 { // its rack counts once in five minutes
		l.tick(time.Minute)
	}
	if l.s.Host(late).Live == "" {
		t.Fatalf("%s did not get the patch: %+v", late, l.s.Rollout(id))
	}
	l.crash(late, wire.Crash{ID: "with", Kind: wire.CrashOops, Boot: "boot-1", Live: digest('a')})
	l.tick(time.Second)
	if r := l.s.Rollout(id); r.Hold.Rule != gate.RuleCap {
		t.Errorf("rollout %s is held by %q, want the cap", r.Phase, r.Hold)
	}
	l.checkReplay()
}
