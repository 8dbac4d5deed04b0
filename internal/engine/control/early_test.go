package control

import (
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// What becomes of a small fleet when hosts go down without a sign soon after they got a
// patch: one asks for a person, a second one takes it off, and a power cut that no label
// names is one.
func TestHostsThatGoDownWithTheirNewPatch(t *testing.T) {
	for _, tt := range []struct {
		name  string
		down  int
		apart time.Duration
		want  rollout.Phase
		hold  gate.Rule
	}{
		{"one", 1, 0, rollout.PhaseRunning, gate.RuleBoots},
		{"two, one after the other", 2, 90 * time.Second, rollout.PhaseReverted, ""},
		{"all at once", 4, time.Second, rollout.PhaseRunning, gate.RuleBoots},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := newLab(t, 0)
			for i := range 10 {
				l.join(fleet.HostID(fmt.Sprint("h", i)), nil)
			}
			id := l.start("bad", "waves: [{size: 4, soak: 2h}, {size: 100%}]\ngate: {onInconclusive: continue}")
			for len(l.running(digest('b'))) < 4 {
				l.beat(time.Second)
			}
			hit := l.running(digest('b'))[:tt.down]
			for _, h := range hit {
				l.hosts[h].silent = true
				l.beat(tt.apart)
			}
			l.beat(time.Minute)
			for _, h := range hit {
				l.reboot(h)
				l.beat(time.Second)
			}
			l.tick(time.Minute)
			if r := l.s.Rollout(id); r.Phase != tt.want || r.Phase.Open() && r.Hold.Rule != tt.hold {
				t.Errorf("rollout %s (%s, hold %q), want %s, hold %q", r.Phase, r.Reason, r.Hold, tt.want, tt.hold)
			}
			l.checkReplay()
		})
	}
}
