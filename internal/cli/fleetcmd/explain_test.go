package fleetcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/view"
)

// TestSaysWhatUpdatesWaitFor, as the host's word.
func TestSaysWhatUpdatesWaitFor(t *testing.T) {
	r := wire.Report{Kernel: kernel.ID{Release: "6.1.0-55-amd64"}, BootS: 72,
		Pending: wire.Pending{Kernel: "6.1.0-56-amd64", Reboot: []string{"libc6", "dbus"}, Restart: []string{"nginx.service"}}}
	got := explanation(api.Explanation{Host: api.Host{Name: "h1", Report: view.Report(r)}}, time.Now())
	for _, want := range []string{
		"Kernel:    6.1.0-55-amd64 (reboot needed)",
		"kernel 6.1.0-56-amd64 is installed but not running",
		"these updates need a reboot: libc6, dbus",
		"these services need a restart after an update: nginx.service",
		"the last boot took 1m12s",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
	r.Pending = wire.Pending{}
	if got := explanation(api.Explanation{Host: api.Host{Report: view.Report(r)}}, time.Now()); strings.Contains(got, "need") {
		t.Errorf("of a host that is up to date:\n%s", got)
	}
}

func TestOfflineHostIsExplained(t *testing.T) {
	now := time.Now()
	got := explanation(api.Explanation{
		Host:    api.Host{Name: "h1", Silent: true, Seen: now.Add(-3 * time.Minute)},
		Reasons: []string{"the host is offline; ends when: the agent reconnects", "a reboot is owed"},
		Causes:  []api.Cause{{Text: "the host is offline", EndsWhen: "the agent reconnects"}, {Text: "a reboot is owed"}},
	}, now)
	for _, want := range []string{"Status:    offline, last seen 3m ago\n", "Reason:    the host is offline\nEnds when: the agent reconnects\nNote:      a reboot is owed\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
}
