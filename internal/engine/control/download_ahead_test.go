package control

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/index"
)

func TestHostsDownloadWhileTheCanaryUpdates(t *testing.T) {
	l := newPackageLab(t, 20)
	id := l.begin("name: p\ntarget: {packages: all}\nunavailable: 5\nwaves: [{size: 100%, soak: 0s}]")
	l.tick(0)
	var u index.Upcoming
	for _, want := range []int{4, 8, 12, 16, 16} {
		l.now = l.now.Add(time.Second)
		u.Refresh(l.v.At(l.s, l.now))
		if taken := l.s.Rollout(id).Taken(0); taken != 1 || len(u.Sets) != want {
			t.Fatalf("%d hosts update and %d download ahead, want 1 and %d", taken, len(u.Sets), want)
		}
	}
	for end := l.now.Add(time.Hour); l.s.Rollout(id).Taken(0) == 1 && l.now.Before(end); {
		l.beat(10 * time.Second)
	}
	prepared := 0
	for host, ahead := range u.Sets {
		if set := l.s.PackageSet(host); set != nil && set.Digest() == ahead.Digest() {
			prepared++
		}
	}
	if prepared != 5 {
		t.Errorf("%d of the 5 hosts after the canary had downloaded their set", prepared)
	}
}

func TestLaterWavesDoNotDownloadForACanary(t *testing.T) {
	l := newPackageLab(t, 7)
	l.begin("name: p\ntarget: {packages: all}\nunavailable: 5\nwaves: [{size: 1, soak: 1h}, {size: 100%}]")
	l.tick(0)
	var u index.Upcoming
	if added := u.Refresh(l.v.At(l.s, l.now)); len(added) > 0 {
		t.Errorf("%v download before their wave opens", added)
	}
}
