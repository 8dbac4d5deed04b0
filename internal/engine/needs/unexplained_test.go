package needs

import (
	"os"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

func TestAnUnexplainedFailureIsShownAfterItsRolloutHasEnded(t *testing.T) {
	snapshot, err := os.ReadFile("../../../test/compat/testdata/log-9/final.json")
	if err != nil {
		t.Fatal(err)
	}
	s, err := state.Restore(snapshot)
	if err != nil {
		t.Fatal(err)
	}
	for code, shown := range map[verdict.Code]bool{verdict.UnitStopped: false, verdict.Unexplained: true} {
		h := &state.Host{Trouble: &state.Trouble{Rollout: s.Rollouts()[0].ID, Symptom: verdict.Symptom{Code: code, Unit: "web.service"}}}
		c := troubleOf(s, h)
		complete := strings.Contains(c.Detail, "web.service is down") && strings.Contains(c.Detail, "afloat undo")
		if (c.Code != "") != shown || complete != shown {
			t.Errorf("%s: got %+v", code, c)
		}
	}
}
