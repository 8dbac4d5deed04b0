package fixcmd

import (
	"testing"

	"github.com/afloat-project/afloat/api"
)

func TestUndoTakesOnlyConfirmedVersions(t *testing.T) {
	shown := api.UndoPlan{Steps: []api.UndoStep{{Rollout: "r1", Versions: []string{"curl=1.1"}}}}
	for version, want := range map[string]string{"curl=1.1": "", "curl=1.2": "curl=1.2"} {
		now := api.UndoPlan{Steps: []api.UndoStep{{Rollout: "r2", Versions: []string{version}}}}
		if got := unconfirmed(shown, now); got != want {
			t.Errorf("%s: %q, want %q", version, got, want)
		}
	}
}
