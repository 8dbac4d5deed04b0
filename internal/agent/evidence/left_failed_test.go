package evidence

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestServiceThatOutlastsABackupIsAFailure(t *testing.T) {
	var w Watch
	dependent := []string{"web.service"}
	for _, step := range []struct {
		name    string
		look    Look
		failure bool
	}{
		{"during the backup", Look{Stops: backup, Excused: dependent}, false},
		{"after the backup", Look{Excused: dependent}, true},
		{"in a partial look", Look{Partial: true}, true},
		{"once it runs again", Look{}, false},
	} {
		l := step.look
		l.Elapsed, l.Sets = time.Hour, []converge.InstalledSet{{Nonce: "r1.1"}}
		l.PlanOf = func(converge.InstalledSet) *converge.Plan { return nil }
		for range 10 {
			w = w.AfterLook(l, joined)
		}
		var o converge.Observed
		o.Update.Troubles = w.Troubles
		if all := new(converge.Journal).Troubles(&o); wire.AnyFailure(all) != step.failure {
			t.Errorf("%s: got %+v, want a failure: %t", step.name, all, step.failure)
		}
		if w.Holds() {
			t.Errorf("%s: the rollout is held", step.name)
		}
	}
}
