package fleetcmd

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/gate"
)

func TestVerdictDoesNotDenyFailedUpdates(t *testing.T) {
	for _, level := range []gate.Level{gate.LevelGo, gate.LevelInconclusive} {
		var e api.Evidence
		e.Gate.Level = api.VerdictLevel(level)
		if got := findings(e).lines()[0]; !strings.Contains(got, level.Words()) {
			t.Errorf("without failures: %s", got)
		}
		e.Updates = []api.UpdateFailure{{Name: "web1"}}
		if got := findings(e).lines()[0]; strings.Contains(got, level.Words()) {
			t.Errorf("with a failed update: %s", got)
		}
	}
}
