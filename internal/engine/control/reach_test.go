package control

import (
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Two hosts panic with the build for kernel B: that for kernel A, with which nobody crashed,
// stays where another rollout brought it.
func TestCrashesOfOneBuildSpareTheOther(t *testing.T) {
	l := newLab(t, 100)
	l.v.Bundle(digest('c'), bundle.Manifest{Name: "good", Kernel: kernelB}, false)
	for i, id := range l.ids {
		if i < 5 {
			l.hosts[id].report.Kernel = kernelB
		}
		l.v.Enrol(id, string(id), fleet.Labels{"in": map[bool]string{true: "eu", false: "us"}[i < 10]}, fleet.ModeAct)
	}
	l.tick(0)
	l.start("good", "select: in=us\nwaves: [{size: 1, soak: 1h}, {size: 100%, soak: 1h}]")
	l.tick(30 * 24 * time.Hour)
	l.start("good", "select: in=eu\nwaves: [{size: 1, soak: 1h}, {size: 100%, soak: 1h}]")
	l.tick(3 * time.Hour)
	if a := len(l.running(digest('a'))); a != 95 {
		t.Fatal(a)
	}
	for n, h := range []fleet.HostID{"h1", "h2"} {
		l.crash(h, wire.Crash{ID: fmt.Sprint("boot", n), Kind: wire.CrashPanic, Live: digest('c')})
		l.tick(10 * time.Minute)
	}
	l.tick(time.Hour)
	if a := len(l.running(digest('a'))); a < 90 {
		t.Errorf("%d of 90 hosts in us keep the fix; kept out: %+v; r1: %s", a, l.s.Reverted(digest('a')), l.s.Rollout("r1").Reason)
	}
}

// Two machines of one rollout that say they crashed, which may be a lie or bad memory, take
// nothing off 300 hosts of another that have lived with it for 60 days.
func TestTwoHostsReachNoProvenFleet(t *testing.T) {
	l := newLab(t, 302)
	for i, id := range l.ids {
		l.v.Enrol(id, string(id), fleet.Labels{"in": map[bool]string{true: "dev", false: "prod"}[i < 2]}, fleet.ModeAct)
	}
	l.tick(0)
	l.start("good", "select: in=prod\nwaves: [{size: 1, soak: 1h}, {size: 100%, soak: 1h}]")
	l.tick(60 * 24 * time.Hour)
	l.start("good", "select: in=dev\nwaves: [{size: 1, soak: 1h}, {size: 100%, soak: 1h}]")
	l.tick(3 * time.Hour)
	for n, h := range []fleet.HostID{"h1", "h2"} {
		l.crash(h, wire.Crash{ID: fmt.Sprint("boot", n), Kind: wire.CrashOops, Live: digest('a')})
		l.tick(10 * time.Minute)
	}
	if n := len(l.running(digest('a'))); n < 300 {
		t.Errorf("%d of 300 hosts of prod keep the fix: %s", n, l.s.Rollout("r1").Reason)
	}
}

// Hosts that do not survive a boot with a live patch speak against it in all rollouts that are watched.
func TestBootsSpeakEverywhere(t *testing.T) {
	l := newRebootLab(t, 24)
	for i, id := range l.ids {
		l.v.Enrol(id, string(id), map[string]string{"hardware": fmt.Sprintf("hw%d", i%3), "in": map[bool]string{true: "eu", false: "us"}[i < 12]}, "act")
	}
	l.tick(0)
	l.begin("name: us\nselect: in=us\ntarget: {live: good}\nwaves: [{size: 100%}]\nunavailable: 3\n")
	l.minutes(60)
	l.begin("name: f\nselect: in=eu\ntarget: {live: good}\nwaves: [{size: 100%}]\nunavailable: 3\ndebt: {reboot: within 30d}")
	l.minutes(3)
	for _, g := range l.hosts {
		g.deed.lost = true
	}
	l.minutes(300)
	n := 0
	for _, id := range l.running(digest('a')) {
		if !l.hosts[id].deed.down {
			n++
		}
	}
	if n > 0 {
		t.Errorf("%d hosts still have what does not survive a boot: r1 %s; %+v", n, l.s.Rollout("r1").Phase, l.s.Reverted(digest('a')))
	}
}
