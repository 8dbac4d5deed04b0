package control

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/bundle"
)

// The late host that tries a new bundle for the others never comes through: they wait.
func TestLateCanaryDies(t *testing.T) {
	for _, how := range []string{"dead at once", "fails to apply", "never did it"} {
		t.Run(how, func(t *testing.T) {
			l := newLab(t, 60)
			for _, id := range l.ids[10:] {
				l.hosts[id].report.Kernel = kernelB
				l.hosts[id].fails, l.hosts[id].asleep = how == "fails to apply", how == "never did it"
			}
			l.tick(0)
			l.start("good", "waves: [{size: 1, soak: 4h}, {size: 100%, soak: 1h}]")
			l.tick(12 * time.Hour)
			l.wantPhase("r1", "complete")
			l.v.Bundle(digest('c'), bundle.Manifest{Name: "good", Kernel: kernelB, Created: l.now}, false)
			l.beat(time.Second)
			for _, id := range l.ids[10:] {
				switch told := l.s.Desired(id).Live == digest('c'); {
				case told:
					l.hosts[id].silent = how != "fails to apply"
				default:
					l.hosts[id].fails, l.hosts[id].asleep = false, false
				}
			}
			for range 12 * 60 {
				l.beat(time.Minute)
			}
			if n := len(l.running(digest('c'))); n > 1 {
				t.Errorf("%d of 50 run it, and the one that tried it has not come through; r1 is %s, hold %q", n, l.s.Rollout("r1").Phase, l.s.Rollout("r1").Hold)
			}
		})
	}
}
