package control

import (
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Many hosts have proven a fix. A second rollout brings it to a new rack with bad power,
// where two hosts go down within minutes of getting it: that holds the newcomers, and
// keeps the fix from nobody else.
func TestNewcomersBurnNoProvenFix(t *testing.T) {
	l := newLab(t, 0)
	for i := range 60 {
		l.join(fleet.HostID(fmt.Sprint("old", i)), fleet.Labels{"env": "old"})
	}
	one := l.start("good", "select: env=old\nwaves: [{size: 100%, soak: 1h}]")
	l.tick(5 * 24 * time.Hour)
	l.wantPhase(one, rollout.PhaseComplete)
	for i := range 4 {
		l.join(fleet.HostID(fmt.Sprint("new", i)), fleet.Labels{"env": "new"})
	}
	l.beat(time.Second)
	two := l.start("good", "select: env=new\nwaves: [{size: 100%, soak: 1h}]")
	var hit []fleet.HostID
	for len(hit) < 2 {
		l.beat(10 * time.Second)
		hit = nil
		for i := range 4 {
			if h := fleet.HostID(fmt.Sprint("new", i)); len(l.hosts[h].report.Live) > 0 {
				hit = append(hit, h)
			}
		}
	}
	for _, h := range hit {
		l.hosts[h].silent = true
		l.beat(90 * time.Second)
		l.reboot(h)
		l.beat(time.Second)
	}
	l.tick(time.Hour)
	if r := l.s.Rollout(two); r.Phase != rollout.PhaseRunning || r.Hold.Rule == "" {
		t.Errorf("the newcomers' rollout is %s (%s), hold %q", r.Phase, r.Reason, r.Hold)
	}
	if bad := l.s.Reverted(digest('a')); bad.Rollout != "" {
		t.Errorf("the fix is refused from now on: %+v", bad)
	}
	l.join("late", fleet.Labels{"env": "old"})
	l.tick(24 * time.Hour)
	if len(l.hosts["late"].report.Live) == 0 {
		t.Error("a host that joins those with the proven fix does not get it")
	}
	l.checkReplay()
}
