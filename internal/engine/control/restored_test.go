package control

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// The backup is from before the newer bundle was uploaded: the restored server knows neither
// its rollout nor the bundle.
func TestRestoredBeforeTheUpload(t *testing.T) {
	l := newLab(t, 12)
	l.start("good", canaryThenAll)
	l.tick(3 * time.Hour)
	backup := l.snapshot()
	l.v.Bundle(digest('c'), bundle.Manifest{Name: "new", Kernel: kernelA, Created: l.now}, false)
	l.start("new", canaryThenAll)
	l.tick(3 * time.Hour)
	l.restoreFrom(backup)
	delete(l.v.Catalog, digest('c'))
	l.tick(time.Hour)
	if n := len(l.running(digest('c'))); n != 12 {
		t.Errorf("%d of 12 hosts keep the newer fix; %d were put back to the older one", n, len(l.running(digest('a'))))
	}
}

// The store is lost altogether: a new server, no bundle uploaded yet, no rollout.
func TestNewServerLeavesTheFix(t *testing.T) {
	l := newLab(t, 12)
	l.start("good", canaryThenAll)
	l.tick(3 * time.Hour)
	l.s, l.v = state.New(), index.NewView()
	for _, id := range l.ids {
		l.v.Enrol(id, string(id), nil, "act")
		l.hosts[id].asked = 0
	}
	l.tick(time.Hour)
	if n := len(l.running(digest('a'))); n != 12 {
		t.Errorf("%d of 12 hosts keep their fix; nobody decided anything", n)
	}
}

// A server that was restored knows an older fix than its hosts run, and leaves them what they have.
func TestRestoredServerKeepsNewerFix(t *testing.T) {
	l := newLab(t, 12)
	l.start("good", canaryThenAll) // the older fix, a
	l.tick(3 * time.Hour)
	backup := l.snapshot()
	l.start("bad", canaryThenAll) // only its name: the newer fix, b
	l.tick(3 * time.Hour)
	if n := len(l.running(digest('b'))); n != 12 {
		t.Fatal(n)
	}
	l.restoreFrom(backup)
	l.tick(time.Hour)
	if n := len(l.running(digest('b'))); n != 12 {
		t.Errorf("%d of 12 hosts keep the newer fix after the restore; %d were put back to the older one", n, len(l.running(digest('a'))))
	}
}

// Both rollouts are in the backup, and hosts have a higher generation than it knows.
func TestRestoreBringsNoOlderFixMeanwhile(t *testing.T) {
	l := newLab(t, 100)
	l.start("good", canaryThenAll)
	l.tick(time.Hour)
	l.start("bad", canaryThenAll) // only its name: the newer fix
	l.tick(30 * time.Hour)
	backup := l.snapshot()
	l.restoreFrom(backup)
	for _, g := range l.hosts {
		g.report.Generation += 3
	}
	without, worst := 0, 0
	for range 180 {
		l.beat(20 * time.Second)
		n := len(l.running(digest('a')))
		without, worst = without+n, max(worst, n)
	}
	if without > 0 {
		t.Errorf("up to %d of 100 hosts were back on the older fix at a time, for %d host-minutes in an hour", worst, without/3)
	}
}

// restoreFrom gives the lab the state of a backup. The hosts keep what they run.
func (l *lab) restoreFrom(backup []byte) {
	l.t.Helper()
	var err error
	if l.s, err = state.Restore(backup); err != nil {
		l.t.Fatal(err)
	}
	for _, g := range l.hosts {
		g.asked = 0
	}
}
