package inventory

import (
	"maps"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestStableFactsSurviveAnAgentRestart(t *testing.T) {
	v := NewInventory()
	v.Enrol("h1", "h1", nil, fleet.ModeAct)
	h := v.Host("h1")
	expect := func(when string, want map[string]string) {
		t.Helper()
		if got := maps.Collect(h.Labels.All()); !maps.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", when, got, want)
		}
	}
	report := func(f wire.Facts) { v.ReportOf(h, &wire.Report{Facts: f}, time.Unix(1, 0)) }

	report(wire.Facts{})
	expect("before any facts", nil)
	report(wire.Facts{OS: "debian", Release: "12", Arch: "amd64", Role: fleet.RoleActive})
	report(wire.Facts{})
	stable := map[string]string{"host.os": "debian", "host.release": "12", "host.arch": "amd64"}
	expect("after a restart", stable)
	v.Enrol("h1", "h1", fleet.Labels{"host.os": "label"}, fleet.ModeAct)
	v.Enrol("h1", "h1", nil, fleet.ModeAct)
	expect("after a label came and went", stable)
	report(wire.Facts{OS: "debian", Release: "13", Arch: "amd64"})
	expect("after an upgrade", map[string]string{"host.os": "debian", "host.release": "13", "host.arch": "amd64", "host.reboot-needed": "false"})
}
