package full

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
)

// How far the report may be from HAProxy's log, for one time out of rotation.
const (
	// The agent reports the start and the end of its own drain at once, but runs under emulation.
	drainTolerance = 5 * time.Second
	// The agent asks HAProxy for its host's state every 5 seconds.
	maintenanceTolerance = 8 * time.Second
	// The agent announces a shutdown when systemd stops it, in parallel with the web server.
	shutdownTolerance = 10 * time.Second
)

const (
	slowUnit = `cat >/etc/systemd/system/slow.service <<EOF
[Service]
ExecStart=/bin/sleep infinity
ExecStop=/bin/sleep 15
EOF
systemctl start slow.service`
	restartSlowUnit = `name: slow
target: {restart: slow.service}
waves: [{size: 100%, soak: 1s}]
budgets: [{name: web, select: service=web, unavailable: 1}]
`
)

// TestReportMatchesHAProxy compares the report's downtime with a calculation from HAProxy's log.
// afloat restarts a service on both hosts, one at a time. Then an administrator shuts h2 down,
// and puts h1 into maintenance for a while, which is the only outage of the service.
func TestReportMatchesHAProxy(t *testing.T) {
	f := boot(t, 2, "--label", "service=web")
	h1, h2 := f.Hosts()[0], f.Hosts()[1]
	f.everywhere(slowUnit)
	if err := f.Proxy().WaitAllUp(f.Context()); err != nil {
		t.Fatal(err)
	}
	f.awaitReport("both hosts are recorded", func(r api.FleetReport) bool { return len(r.Hosts) == 2 }, "--since", "1h")
	since := time.Now().Truncate(time.Second)

	f.untilRollout(10*time.Minute, f.start(restartSlowUnit), complete)
	f.pause(5 * time.Second)
	f.script(h2, "poweroff")
	f.pause(15 * time.Second)
	f.setServerState(h1.Name, "maint")
	f.pause(40 * time.Second)
	f.setServerState(h1.Name, "ready")
	f.pause(15 * time.Second)
	until := time.Now().Truncate(time.Second)
	period := []string{"--since", since.Format(time.RFC3339), "--until", until.Format(time.RFC3339), "--by", "service"}
	report := f.awaitReport("the whole period is recorded", func(r api.FleetReport) bool { return r.Until.Equal(until) }, period...)

	log, err := os.ReadFile(filepath.Join(f.Dir(), "haproxy.log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("HAProxy's log:\n%s\nafloat report:\n%s", log, f.afloat(append([]string{"report"}, period...)...))
	logged, err := downtimeInLog(string(log), 2, since, until)
	if err != nil {
		t.Fatal(err)
	}
	for host, tolerance := range map[string]time.Duration{h1.Name: maintenanceTolerance, h2.Name: shutdownTolerance} {
		got := inRotation(report, host)
		f.agree(host+" observed", got.ObservedSeconds, until.Sub(since), time.Second)
		f.agree(host+" out of rotation by afloat", got.AfloatSeconds, logged.drained[host], drainTolerance)
		f.agree(host+" out of rotation otherwise", got.OtherSeconds, logged.other[host], tolerance)
	}
	budget := slices.IndexFunc(report.Budgets, func(b api.BudgetAvailability) bool { return b.Budget == "web" })
	if len(report.Groups) != 1 || budget < 0 {
		t.Fatalf("want the group service=web and the budget web, got %+v and %+v", report.Groups, report.Budgets)
	}
	for name, got := range map[string]api.Availability{"group": report.Groups[0].Service, "budget": report.Budgets[budget].Service} {
		f.agree("outage of the "+name, got.OtherSeconds, logged.outage, maintenanceTolerance)
		if got.AfloatSeconds != 0 {
			t.Errorf("afloat drained one host at a time, but caused an outage of the %s for %d s", name, got.AfloatSeconds)
		}
	}
}

// agree compares a reported figure with the log's. The log's must exceed twice the tolerance,
// so that a report that misses the downtime, or half of it, fails.
func (f *fleet) agree(what string, reportedSeconds int64, logged, tolerance time.Duration) {
	f.Helper()
	reported := time.Duration(reportedSeconds) * time.Second
	f.Logf("%s: report %s, log %s (tolerance: %s)", what, reported, logged.Round(100*time.Millisecond), tolerance)
	if logged <= 2*tolerance {
		f.Errorf("%s: the log has too little downtime for a comparison", what)
	}
	if (reported - logged).Abs() > tolerance {
		f.Errorf("%s: the report differs from the log", what)
	}
}

func inRotation(r api.FleetReport, host string) api.Availability {
	for _, h := range r.Hosts {
		if h.Name == host {
			return h.InRotation
		}
	}
	return api.Availability{}
}

// awaitReport runs afloat report until its result meets a condition.
func (f *fleet) awaitReport(what string, met func(api.FleetReport) bool, flags ...string) api.FleetReport {
	f.Helper()
	var report api.FleetReport
	var text string
	if !polltest.Within(polltest.Limit, 2*time.Second, func() bool {
		report, text = api.FleetReport{}, f.local("", "../../bin/afloat", append([]string{"report", "-o", "json"}, flags...)...)
		if err := json.Unmarshal([]byte(text), &report); err != nil {
			f.Fatal(err)
		}
		return met(report)
	}) {
		f.Fatalf("timed out waiting until %s:\n%s", what, text)
	}
	return report
}

// setServerState changes a host's state in the lab's HAProxy, as its administrator would.
func (f *fleet) setServerState(host, state string) {
	f.Helper()
	conn, err := new(net.Dialer).DialContext(f.Context(), "unix", f.Proxy().Socket())
	if err != nil {
		f.Fatal(err)
	}
	defer conn.Close()
	if _, err := fmt.Fprintf(conn, "set server hosts/%s state %s\n", host, state); err != nil {
		f.Fatal(err)
	}
	if answer, err := io.ReadAll(conn); err != nil || len(answer) > len("\n") {
		f.Fatalf("HAProxy did not set %s to %s: %q, %v", host, state, answer, err)
	}
}
