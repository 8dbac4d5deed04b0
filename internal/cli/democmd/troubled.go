package democmd

import (
	"context"
	"fmt"
	"time"
)

// troubled is a fleet with every kind of problem: kernel crashes, a reverted live patch, and quarantined and offline hosts.
var troubled = &story{roles: troubledRoles, releases: troubledReleases, events: troubledEvents}

var troubledRoles = []role{
	{"web", "prod", 66, debian, []string{"ext4", "nf_tables", "tls"}, "50s"},
	{"api", "prod", 48, ubuntu, []string{"ext4", "nf_tables", "overlay"}, "60s"},
	{"cache", "prod", 24, debian, []string{"ext4", "nf_tables"}, "50s"},
	{"db", "prod", 18, debian, []string{"nf_tables", "xfs"}, "2m"},
	{"batch", "prod", 32, rhel, []string{"nfs", "overlay", "xfs"}, "90s"},
	{"staging", "staging", 12, debian, []string{"ext4", "nf_tables", "tls"}, "50s"},
}

var troubledReleases = []release{
	{31, "openssl", "3.0.17", "high", nil},
	{27, "curl", "8.5.0", "medium", nil},
	{25, "nginx", "1.24.0", "critical", []string{"web", "staging"}},
	{20, "libc6", "2.36", "medium", nil},
	{18, "redis", "7.0.15", "high", []string{"cache"}},
	{15, "openssh-server", "9.2", "critical", nil},
	{12, "sudo", "1.9.13", "low", nil},
	{8, "libxml2", "2.9.14", "high", nil},
	{6, "tzdata", "2099a", "", []string{"batch"}},
	{2, "postgresql", "15.14", "high", []string{"db"}},
	{2, "curl", "8.5.0", "low", []string{"batch"}},
	{1, "redis", "7.0.15", "critical", []string{"cache"}},
	{1, "python3", "3.11.2", "medium", []string{"batch"}},
}

const (
	weeklyUpdates  = "name: weekly-security\ntarget: {packages: security}\n" + stagedWaves + serviceBudget
	monthlyReboot  = "name: monthly-reboot\ntarget: {reboot: needed}\nselect: service!=db,service!=batch\n" + stagedWaves + serviceBudget
	databaseKernel = `name: db-kernel
target: {kernel: latest}
select: service=db
waves:
  - {name: canary, select: name=db-1, soak: 20m}
  - {name: eu-1a, select: zone=eu-1a, soak: 1h}
  - {name: rest, size: 100%, soak: 1h}
budgets:
  - {name: db, select: service=db, unavailable: 2}
`
	badPatch = `name: kernel-fixes-4
target: {live: kernel-fixes-4}
waves:
  - {name: staging, select: env=staging, soak: 30m}
  - {name: cache, select: service=cache, soak: 30m}
  - {name: rest, size: 100%, soak: 30m}
`
	batchPatch = `name: batch-kernel-fixes
target: {live: kernel-fixes-3}
select: service=batch
waves:
  - {name: canary, size: 2, soak: 10m, stragglers: 1}
  - {name: rest, size: 100%, soak: 30m, stragglers: 2}
debt: {reboot: within 35d}
unavailable: 50%
`
	apiPatch = `name: api-kernel-fixes
target: {live: kernel-fixes-3}
select: service=api,name!=api-1
waves:
  - {name: canary, size: 2, soak: 10m, stragglers: 1}
  - {name: rest, size: 100%, soak: 30m, stragglers: 2}
`
	debianKernel = `name: debian-kernel
target: {kernel: latest}
select: host.os=debian,service!=db
waves:
  - {name: staging, select: env=staging, soak: 15m}
  - {name: early, size: 25%, soak: 15m, stragglers: 2}
  - {name: half, size: 60%, soak: 30m, stragglers: 2}
  - {name: rest, size: 100%, soak: 1h, stragglers: 2}
budgets:
  - {name: per-service, groupBy: service, unavailable: 3}
`
)

func troubledEvents(now time.Time) []event {
	day := func(n int, hours time.Duration) time.Time { return daysBefore(now, n).Add(hours * time.Hour) }
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	const forGood = 365 * 24 * time.Hour
	events := []event{
		{day(historyDays, 1), apiKey(ci)},
		{day(historyDays, 1), store("weekly-security", weeklyUpdates+fmt.Sprintf("schedule: %.3s 09:00 UTC\n", day(3, 0).Weekday()))},
		{day(20, 1), store("monthly-reboot", monthlyReboot+fmt.Sprintf("schedule: 0 9 %d * * UTC\n", day(16, 0).Day()))},
		{day(28, 1), publishPatch("kernel-fixes-1", 2, distros...)},
		{day(28, 2), start(ci, livePolicy("kernel-fixes-1"))},
		{day(22, 7), powerOff("api-17", 40*time.Minute)},
		{day(13, 1), publishPatch("kernel-fixes-2", 3, distros...)},
		{day(13, 1), inject("apply-fails?name=api-40", "")},
		{day(13, 2), start(ci, livePolicy("kernel-fixes-2"))},
		{day(12, 2), start(oncall, livePolicy("kernel-fixes-2"))}, // the third failure quarantines api-40
		{day(11, 2), start(oncall, livePolicy("kernel-fixes-2"))},
		{day(9, 3), powerOff("api-23", forGood)},
		{day(7, 5), powerOff("cache-5", 3*time.Hour)},
		{day(5, 2), refuse("viewer", "rollout.start")},
		{day(2, 1), publishPatch("kernel-fixes-3", 5, distros...)},
		{day(2, 2), start(oncall, batchPatch+fmt.Sprintf("windows: [%.3s 10:00-10:40 UTC]\n", day(2, 0).Weekday()))},
		{day(1, 1), start(oncall, apiPatch)},
		{day(1, 2), outdate("api-1", "api-2", "api-3", "api-4")},
		{ago(7 * time.Hour), publishPatch("kernel-fixes-4", 6, debian)},
		{ago(7 * time.Hour), inject("crash-on-apply?service=cache", "kernel-fixes-4")},
		{ago(6 * time.Hour), start(ci, badPatch)},
		{ago(5 * time.Hour), powerOff("api-31", forGood)},
		{ago(3 * time.Hour), start(oncall, databaseKernel)},
		{ago(2 * time.Hour), crash("db-7")},
		{ago(90 * time.Minute), powerOff("api-8", forGood)},
		{ago(38 * time.Minute), start(admin, debianKernel)},
		{day(kernelDay, 0), func(_ context.Context, d *driver) error { d.archive.publishKernels(); return d.resendAll() }},
	}
	for n, r := range troubledReleases {
		events = append(events, event{day(r.day, 0), publishPackage(n + 1)})
	}
	for n, c := range kernelCVEs {
		events = append(events, event{day(c.day, 0), publishCVEs(n + 1)})
	}
	return events
}
