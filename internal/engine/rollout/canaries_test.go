package rollout

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

func TestCanaryOfALaterWaveSoaksAsLongAsTheFirst(t *testing.T) {
	r := &Rollout{Policy: &policy.Policy{Waves: []policy.Wave{{Soak: 10 * time.Minute}, {}, {Soak: 2 * time.Hour}, {}}}}
	for wave, want := range []time.Duration{10 * time.Minute, 10 * time.Minute, MaxCanarySoak, MaxCanarySoak} {
		if got := r.CanarySoak(wave); got != want {
			t.Errorf("wave %d: got %s, want %s", wave, got, want)
		}
	}
}
