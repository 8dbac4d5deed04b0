package fleetcmd

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
)

func TestExplainModeDuringAStop(t *testing.T) {
	for code, want := range map[reason.Code]string{reason.Stopped: "emergency stop", reason.HostOffline: "has not applied"} {
		got := explainMode("observe (set to act)", api.ModeAct, []api.Cause{{Code: string(code)}})
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q in it", code, got, want)
		}
	}
}
