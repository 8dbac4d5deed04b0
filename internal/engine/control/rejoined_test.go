package control

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// A person reverted the newer live patch. A machine that is enrolled anew still runs it.
func TestRevertedStays(t *testing.T) {
	l := newLab(t, 12)
	l.start("good", canaryThenAll)
	l.tick(3 * time.Hour)
	r2 := l.start("bad", canaryThenAll)
	l.tick(3 * time.Hour)
	gone := l.hosts["h12"]
	gone.silent = true
	l.v.Forget("h12")
	l.tick(time.Minute)
	if _, err := l.do(state.Command{Verb: state.Revert, By: "op", Rollout: r2, Reason: "it corrupts files"}); err != nil {
		t.Fatal(err)
	}
	l.tick(time.Hour)
	l.rejoin(gone, "h13", fleet.Labels{"env": "prod"})
	l.tick(24 * time.Hour)
	if len(l.running(digest('b'))) > 1 { // h12 is silent for ever
		t.Errorf("h13 still runs what was reverted: %s", explain.Explain(l.s, l.v, "h13", l.now).Reason)
	}
}

// rejoin enrols a machine anew, with all that it runs.
func (l *lab) rejoin(was *guest, id fleet.HostID, labels fleet.Labels) {
	r := was.report
	r.Host = id
	l.join(id, labels).report = r
}
