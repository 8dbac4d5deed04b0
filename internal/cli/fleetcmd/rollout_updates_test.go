package fleetcmd

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
)

// manyUpdates has 30 suspects of one failure, and 200 good updates.
func manyUpdates() api.RolloutDetail {
	d, host := detail("running", "soaking"), api.HostSample{Count: 1, Names: []string{"web1"}}
	for i := range 30 {
		d.Updates = append(d.Updates, api.RolloutUpdate{Package: fmt.Sprint("suspect", i), Version: "2", Outcome: api.UpdateFailed, Failed: host,
			Health: []api.UpdateHealth{{State: api.HealthDown, Hosts: host}}, LogHost: "web1", UnitLog: "first\n" + strings.Repeat("noise\n", 9) + "\x1b[2Jfatal"})
	}
	for i := range 200 {
		d.Updates = append(d.Updates, api.RolloutUpdate{Package: fmt.Sprint("good", i), Version: "2", Outcome: api.UpdateInstalled, Installed: 1})
	}
	return d
}

func TestGoodUpdatesDoNotDrownAFailure(t *testing.T) {
	out := runRollout(t, []api.RolloutDetail{manyUpdates()}, "status")
	for _, want := range []string{"30 failed, 200 installed", "suspect2=2 and 27 more failed on web1", "web1 is still down, and needs you", "fatal", "196 more updates"} {
		if strings.Count(out, want) != 1 {
			t.Errorf("%q is not printed once:\n%s", want, out)
		}
	}
	if strings.Count(out, "\n") > 30 || strings.Contains(out, "\x1b") || strings.Contains(out, "first") {
		t.Errorf("printed:\n%s", out)
	}
	out = runRollout(t, []api.RolloutDetail{manyUpdates()}, "status", "--verbose")
	for _, want := range []string{"suspect29=2", "good199=2", "first"} {
		if !strings.Contains(out, want) {
			t.Errorf("--verbose lacks %q:\n%s", want, out)
		}
	}
}

func TestPipedWatchCountsWaitingHosts(t *testing.T) {
	d := detail("running", "waiting", "waiting", "waiting", "waiting")
	for i := range d.Members {
		d.Members[i].Code, d.Members[i].Reason = "observe-mode", "in observe mode"
	}
	d.Members[3].Code, d.Members[3].Reason = "host-offline", "offline"
	var out bytes.Buffer
	v := newView(&out)
	v.show(d)
	v.show(d)
	want := "web1 and 2 more hosts: waiting (in observe mode)\nweb4: waiting (offline)\n"
	if got := clock.ReplaceAllString(out.String(), ""); !strings.HasSuffix(got, "(4 hosts)\n"+want) {
		t.Errorf("printed:\n%s", got)
	}
}
