package contact

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestOnlyProgressWaitsForTheStore(t *testing.T) {
	for name, c := range map[string]struct {
		report wire.Report
		age    time.Duration
		waits  bool
	}{
		"applying":  {report: wire.Report{Phase: wire.PhaseApplying}, waits: true},
		"draining":  {report: wire.Report{Phase: wire.PhaseDraining}, waits: true},
		"long step": {report: wire.Report{Phase: wire.PhaseDraining}, age: progressLife},
		"applied":   {report: wire.Report{Phase: wire.PhaseApplied}},
		"failed":    {report: wire.Report{Phase: wire.PhaseFailed}},
		"crash":     {report: wire.Report{Phase: wire.PhaseApplying, Crashes: []wire.Crash{{ID: "1"}}}},
		"shutdown":  {report: wire.Report{Phase: wire.PhasePerforming, Going: wire.GoingReboot}},
	} {
		if got := onlyProgress(&c.report, c.age); got != c.waits {
			t.Errorf("%s: waits is %t, want %t", name, got, c.waits)
		}
	}
}
