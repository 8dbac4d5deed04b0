package fleetcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/apiconv"
)

// TestSaysWhatUpdatesWaitFor, as the host's word.
func TestSaysWhatUpdatesWaitFor(t *testing.T) {
	r := wire.Report{Kernel: kernel.ID{Release: "6.1.0-55-amd64"}, BootS: 72,
		Pending: wire.Pending{Kernel: "6.1.0-56-amd64", Reboot: []string{"libc6", "dbus"}, Restart: []string{"nginx.service"}}}
	got := explanation(api.Explanation{Host: api.Host{Name: "h1", Report: apiconv.Report(r)}}, time.Now())
	for _, want := range []string{
		"kernel 6.1.0-55-amd64 (reboot wanted)",
		"it says that kernel 6.1.0-56-amd64 is installed and does not run",
		"it says that it wants a reboot for libc6, dbus",
		"it says that these services run code from before an update: nginx.service",
		"it says that its last boot took 1m12s",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
	r.Pending = wire.Pending{}
	if got := explanation(api.Explanation{Host: api.Host{Report: apiconv.Report(r)}}, time.Now()); strings.Contains(got, "wanted") {
		t.Errorf("of a host that is up to date:\n%s", got)
	}
}
