package view

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
)

func TestRestartIsNeverCountedAsReverted(t *testing.T) {
	for target, want := range map[string]string{
		"restart nginx.service": "left the rollout",
		"restart needed":        "left the rollout",
		"packages security":     "reverted",
		"live fix":              "reverted",
	} {
		r := api.Rollout{Target: target}
		r.Reverted = 2
		if got := ChangedBy(r).Note; got != "2 "+want {
			t.Errorf("%s: the note is %q, want %q", target, got, "2 "+want)
		}
		r.Undo = &api.RolloutUndo{Done: 2, Total: 3, Stop: "paused"}
		if got := ChangedBy(r); got.Undo != (want == "reverted") {
			t.Errorf("%s: the progress is %+v", target, got)
		}
		if got := UndoText(r); !strings.Contains(got, "2 of 3 "+want) {
			t.Errorf("%s: got %q, want %q", target, got, want)
		}
	}
}
