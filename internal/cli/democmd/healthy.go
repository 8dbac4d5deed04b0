package democmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/sim"
)

// healthy is a fleet that weekly policies keep patched. Its two problems concern few hosts, so a user can solve them in minutes.
var healthy = &story{roles: healthyRoles, releases: healthyReleases, events: healthyEvents, advice: healthyAdvice}

func healthyAdvice(ctx context.Context, d *driver) (string, error) {
	all, err := d.server.Rollouts(ctx)
	if err != nil {
		return "", err
	}
	paused := slices.IndexFunc(all, func(r explain.Status) bool { return r.Phase == rollout.PhasePaused })
	if paused < 0 {
		return "", errors.New("the simulated history has no paused rollout")
	}
	return `
Two problems need you. Solve them in the web UI, or with these commands:
1. A CVE in openvpn is being exploited, and no policy updates the VPN gateways.
  afloat fix ` + exploitedCVE + ` --within 5m
2. An update of rabbitmq-server failed on its canaries. A corrected version is out.
  afloat rollout revert ` + all[paused].ID + ` --reason broken
  afloat fix rabbitmq-server --within 10m
`, nil
}

var healthyRoles = []role{
	{"web", "prod", 60, debian, []string{"ext4", "nf_tables", "tls"}, "50s"},
	{"api", "prod", 54, ubuntu, []string{"ext4", "nf_tables", "overlay"}, "60s"},
	{"cache", "prod", 24, debian, []string{"ext4", "nf_tables"}, "50s"},
	{"db", "prod", 12, debian, []string{"nf_tables", "xfs"}, "2m"},
	{"batch", "prod", 30, rhel, []string{"nfs", "overlay", "xfs"}, "90s"},
	{"queue", "prod", 5, debian, []string{"ext4", "nf_tables"}, "50s"},
	{"vpn", "prod", 3, debian, []string{"ext4", "nf_tables", "tun"}, "50s"},
	{"staging", "staging", 12, debian, []string{"ext4", "nf_tables", "tls"}, "50s"},
}

// exploitedCVE is that of openvpn in healthyReleases.
const exploitedCVE = "CVE-2099-2012"

var healthyReleases = []release{
	{31, "openssl", "3.0.17", "high", nil},
	{27, "curl", "8.5.0", "medium", nil},
	{24, "redis", "7.0.15", "high", []string{"cache"}},
	{19, "libc6", "2.36", "medium", nil},
	{17, "openssh-server", "9.2", "critical", nil},
	{12, "sudo", "1.9.13", "low", nil},
	{11, "libxml2", "2.9.14", "high", nil},
	{10, "python3", "3.11.2", "medium", []string{"batch"}},
	{4, "nginx", "1.24.0", "high", []string{"web", "staging"}},    // today's run is installing it
	{2, "rabbitmq-server", "3.10.8", "medium", []string{"queue"}}, // breaks its service
	{1, "postgresql", "15.14", "medium", []string{"db"}},          // too young for today's run
	{0, "openvpn", "2.6.3", "critical", []string{"vpn"}},
	{0, "rabbitmq-server", "3.10.8", "medium", []string{"queue"}},
}

const (
	fleetUpdates = `name: weekly-security
target: {packages: security}
packages: {minAge: 2d}
select: service!=queue,service!=vpn
waves:
  - {name: staging, select: env=staging, soak: 30m}
  - {name: early, size: 25%, soak: 30m}
  - {name: most, size: 75%, soak: 30m}
  - {name: rest, size: 100%, soak: 30m}
` + serviceBudget
	canaryWaves = `waves:
  - {name: canary, size: 1, soak: 15m}
  - {name: rest, size: 100%, soak: 15m}
unavailable: quorum
`
	queueUpdates = "name: queue-security\ntarget: {packages: security}\nselect: service=queue\ngate: {onRevert: pause}\n" + canaryWaves
	vpnUpdates   = "name: vpn-updates\ntarget: {packages: security}\nselect: service=vpn\n" + canaryWaves
	fleetReboot  = "name: monthly-reboot\ntarget: {reboot: needed}\n" + stagedWaves + serviceBudget
)

// healthyEvents counts back from now, so that the demo opens on the same state at any time of day.
func healthyEvents(now time.Time) []event {
	ago := func(days int, hours time.Duration) time.Time {
		return now.Truncate(time.Hour).AddDate(0, 0, -days).Add(-hours * time.Hour)
	}
	weekly := func(run time.Time) string { return "schedule: " + run.Format("Mon 15:04") + " UTC\n" }
	setUp := daysBefore(now, historyDays).Add(time.Hour)
	todaysRun := now.Add(-150 * time.Minute).Truncate(soakStep) // its third wave is soaking
	events := []event{
		{setUp, apiKey(ci)},
		{setUp, store("weekly-security", fleetUpdates+weekly(todaysRun))},
		{setUp, store("queue-security", queueUpdates+weekly(ago(0, 6)))},
		{setUp, store("monthly-reboot", fleetReboot+fmt.Sprintf("schedule: 0 9 %d * * UTC\n", ago(12, 0).Day()))},
		{setUp, breakFirstRelease("rabbitmq-server", brokerLog)},
		{ago(26, 3), publishCVEs(2)},
		{ago(26, 2), publishPatch("kernel-fixes-1", 2, distros...)},
		{ago(26, 2), start(ci, livePolicy("kernel-fixes-1"))},
		{ago(22, 7), powerOff("api-17", 40*time.Minute)},
		{ago(5, 3), publishCVEs(3)},
		{ago(5, 2), publishPatch("kernel-fixes-2", 3, distros...)},
		{ago(5, 2), start(ci, livePolicy("kernel-fixes-2"))},
		{ago(0, 2), exploit(exploitedCVE)},
	}
	for days := 0; days < historyDays; days += 7 {
		// The clock stops at each event. Otherwise it would skip to the full hour, and the run would be late.
		events = append(events, event{todaysRun.AddDate(0, 0, -days), func(context.Context, *driver) error { return nil }})
	}
	for _, days := range []int{25, 15, 9} {
		events = append(events, event{ago(days, 0), start(oncall, vpnUpdates)})
	}
	for n, r := range healthyReleases {
		events = append(events, event{ago(r.day, 3), publishPackage(n + 1)})
	}
	return events
}

// brokerLog is made up, like the fault that it describes.
const brokerLog = `Starting rabbitmq-server.service - RabbitMQ Messaging Server...
BOOT FAILED: unknown setting "queue_index_limit" in /etc/rabbitmq/rabbitmq.conf
rabbitmq-server.service: Main process exited, code=exited, status=1/FAILURE`

// breakFirstRelease makes the service of a Debian package fail with its first update, and write a log.
func breakFirstRelease(name, log string) action {
	return func(_ context.Context, d *driver) error {
		n := slices.IndexFunc(d.story.releases, func(r release) bool { return r.name == name })
		d.archive.repository(debian).AddDefect(sim.Defect{Name: name, Version: d.story.releases[n].in(debian, n).Version, Hosts: "*", Log: log})
		return nil
	}
}
