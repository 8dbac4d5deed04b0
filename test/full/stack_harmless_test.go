package full

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
)

// busyKinds are the changes that testdata/stack/busy.sh counts.
var busyKinds = []string{"container", "floating", "lease", "client", "timer", "listener", "snap"}

// TestStackBusyHosts rolls out AFLOAT_ROUNDS harmless updates of one package to ten hosts whose
// services, sockets, routes, firewall and mounts keep changing. The control is an update that closes a port.
func TestStackBusyHosts(t *testing.T) {
	f := stackFleet(t, 10, smallImage, "--agent-flag=--settle-for=1s")
	rounds := countFromEnv(t, "AFLOAT_ROUNDS", "20")
	harmless := app{program: "echo >>/run/app-starts\n" + appListens, postinst: appStarts}
	a := f.newArchive()
	a.install(f.app(oldApp, harmless))
	for _, h := range f.Hosts() {
		f.must(h.Put(f.Context(), "/usr/local/bin/busy", 0o755, []byte(f.stackScript("busy.sh"))))
	}
	f.everywhere("/usr/local/bin/busy install")
	f.pause(serviceAge)

	rollOut := func(version string, content app, soak time.Duration) string {
		a.release(version, f.app(version, content))
		return f.start(fmt.Sprintf("name: app-%s\ntarget: {packages: security}\nunavailable: 100%%\nwaves: [{size: 1, soak: 0s}, {size: 100%%, soak: %s}]\n",
			strings.ReplaceAll(version, ".", "-"), soak))
	}
	unalarmed := condition{"it is complete without an obstacle", func(d api.RolloutDetail) bool { return complete.met(d) && f.allDone().met(d) && len(d.Obstacles) == 0 }}
	for round := 1; round <= rounds; round++ {
		var soak time.Duration
		if round%10 == 0 { // long enough for the checks of a soak
			soak = 45 * time.Second
		}
		f.rests(rollOut(fmt.Sprint("1.", round), harmless, soak), unalarmed)
		// An undo or a search would have started the service more often.
		if exact := f.hostsWhere(fmt.Sprintf(`[ "$(wc -l </run/app-starts)" = %d ]`, 1+round)); len(exact) != len(f.Hosts()) {
			t.Fatalf("after %d updates, only %v restarted the service once for each", round, exact)
		}
	}
	f.stackFigure("0 false alarms in %d updates, each with a restart; meanwhile: %s", rounds*len(f.Hosts()), f.busyCounts())

	id := rollOut(newApp, app{program: "exec sleep infinity"}, 0)
	f.untilRollout(stackLimit, id, atRest)
	f.blamesOnlyApp(id, reason.PackageUnhealthy)
	reached := f.reached("app", newApp)
	if f.stackFigure("control, a closed port: reached %d of %d hosts", len(reached), len(f.Hosts())); len(reached) > 2 {
		t.Errorf("the closed port reached %v, so the comparison does not work on busy hosts", reached)
	}
}

// busyCounts lists how often each change happened. Each must still be going on, on every host.
func (f *fleet) busyCounts() string {
	f.Helper()
	var counts []string
	for _, kind := range busyKinds {
		total := 0
		for _, h := range f.Hosts() {
			n, err := strconv.Atoi(f.script(h, "find /run/busy/"+kind+" -mmin -2 -exec cat {} + | wc -l"))
			if f.must(err); n == 0 {
				f.Errorf("%s has had no change of the kind %q in two minutes", h.Name, kind)
			}
			total += n
		}
		counts = append(counts, fmt.Sprint(kind, " ", total))
	}
	return strings.Join(counts, ", ")
}
