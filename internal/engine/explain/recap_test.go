package explain

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestRecapTakesNoBackupForAFailure(t *testing.T) {
	for name, c := range map[string]struct {
		code      verdict.Code
		holds     bool
		unhealthy int
	}{
		"a backup stops a service":   {verdict.UnitStopped, false, 0},
		"a backup unmounts a disk":   {verdict.Unmounted, false, 0},
		"a stop holds the rollout":   {verdict.UnitStopped, true, 1},
		"a service fails":            {verdict.UnitFailed, false, 1},
		"no update explains a fault": {verdict.Unexplained, false, 1},
	} {
		now := time.Now()
		seen := &inventory.HostStatus{Heard: now}
		seen.Report.Troubles = []wire.Trouble{{Symptom: verdict.Symptom{Code: c.code, Unit: "redis-server.service"}, Holds: c.holds}}
		var hosts HostsNow
		hosts.add(&rollout.Rollout{ID: "r1"}, &state.Host{Installs: []state.Install{{Rollout: "r1", Pick: "all"}}}, seen, now)
		if hosts.Patched != 1 || hosts.Unhealthy.Count != c.unhealthy {
			t.Errorf("%s: %d hosts are patched and %d unhealthy, want 1 and %d", name, hosts.Patched, hosts.Unhealthy.Count, c.unhealthy)
		}
	}
}
