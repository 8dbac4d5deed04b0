package democmd

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/sim"
)

const historyDays = 32

var (
	admin  = audit.Actor{Kind: audit.ActorOperator, Name: "admin", Role: "admin"}
	oncall = audit.Actor{Kind: audit.ActorOperator, Name: "oncall", Role: "operator"}
	ci     = audit.Actor{Kind: audit.ActorOperator, Name: "ci", Role: "operator"}
)

// event is something that an operator, a publisher or chance does. All else follows from the engine's decisions.
type event struct {
	at time.Time
	do action
}

type action func(context.Context, *driver) error

const (
	serviceBudget = `budgets:
  - {name: per-service, groupBy: service, unavailable: 25%}
`
	stagedWaves = `waves:
  - {name: staging, select: env=staging, soak: 30m, stragglers: 2}
  - {name: early, size: 25%, soak: 30m, stragglers: 2, failures: 1}
  - {name: rest, size: 100%, soak: 30m, stragglers: 5, failures: 1}
`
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

// story returns the events of the last month, in order.
func story(now time.Time) []event {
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
	for n, r := range releases {
		events = append(events, event{day(r.day, 0), publishPackage(n + 1)})
	}
	for n, c := range kernelCVEs {
		events = append(events, event{day(c.day, 0), publishCVEs(n + 1)})
	}
	slices.SortStableFunc(events, func(a, b event) int { return a.at.Compare(b.at) })
	return events
}

func livePolicy(patch string) string {
	return fmt.Sprintf("name: %[1]s\ntarget: {live: %[1]s}\n%[2]s", patch, stagedWaves)
}

func start(who audit.Actor, policy string) action {
	return func(ctx context.Context, d *driver) error {
		_, err := d.server.Command(ctx, who, state.Command{Verb: state.Start, Policy: policy})
		return err
	}
}

func store(name, policy string) action {
	return func(ctx context.Context, d *driver) error {
		_, err := d.server.Command(ctx, admin, state.Command{Verb: state.Policy, Standing: &state.PolicyChange{Name: name, Kind: state.PolicyApply, Text: policy}})
		return err
	}
}

func apiKey(of audit.Actor) action {
	return func(ctx context.Context, d *driver) error {
		_, _, err := d.server.NewAccess(ctx, admin, enrol.Access{Name: of.Name, Role: of.Role}, 0)
		return err
	}
}

// refuse records the attempt of an operator whose role does not allow it.
func refuse(role, what string) action {
	return func(ctx context.Context, d *driver) error {
		d.server.Refuse(ctx, audit.Actor{Kind: audit.ActorOperator, Name: "auditor", Role: role}, what, "", "the role "+role+" does not allow it")
		return nil
	}
}

// publishPackage makes the first n releases and their advisories available.
func publishPackage(n int) action {
	return func(ctx context.Context, d *driver) error {
		d.archive.publish(n, d.clock.now())
		data, err := d.archive.advisories(d.clock.now())
		if err != nil {
			return err
		}
		if _, err := d.server.Updates.Import(ctx, ci, data, false); err != nil {
			return err
		}
		return d.resendAll()
	}
}

func (d *driver) resendAll() error {
	for i := range d.hosts {
		d.agents.Resend(i)
	}
	return nil
}

// publishCVEs makes the first n kernel CVEs known.
func publishCVEs(n int) action {
	return func(ctx context.Context, d *driver) error {
		var file bytes.Buffer
		data := cveData(n, d.clock.now())
		if err := data.Write(&file); err != nil {
			return err
		}
		if err := os.WriteFile(d.cveFile, file.Bytes(), 0o600); err != nil {
			return err
		}
		return d.server.LearnCVEs(ctx, ci, data, file.Bytes())
	}
}

// publishPatch adds a live patch for the first n CVEs, for every released kernel of some distributions.
func publishPatch(name string, n int, of ...*distro) action {
	return func(ctx context.Context, d *driver) error {
		for _, o := range of {
			for i, k := range o.kernels {
				if i > 0 && !d.archive.newKernel {
					break
				}
				file, err := livePatch(name, n, k, d.clock.now())
				if err != nil {
					return err
				}
				if _, err := d.server.AddBundle(ctx, ci, file); err != nil {
					return err
				}
			}
		}
		return nil
	}
}

// inject replaces the simulator's fault. patch names the live patch that causes it on Debian, if one does.
func inject(text, patch string) action {
	return func(ctx context.Context, d *driver) error {
		fault, err := sim.ParseFault(text)
		if err != nil {
			return err
		}
		var bad bundle.Digest
		all, err := d.server.Bundles(ctx)
		for _, b := range all {
			if b.Manifest.Name == patch && b.Manifest.Kernel.Release == debian.kernels[0].Release {
				bad = bundle.Digest(b.Digest)
			}
		}
		d.agents.Inject(bad, fault)
		return err
	}
}

func powerOff(name string, lasts time.Duration) action {
	return func(_ context.Context, d *driver) error { d.agents.PowerOff(d.hostNamed(name), lasts); return nil }
}

func crash(name string) action {
	return func(_ context.Context, d *driver) error { d.agents.Crash(d.hostNamed(name)); return nil }
}

// outdate makes hosts need a restart, as after an update that afloat did not install.
func outdate(names ...string) action {
	return func(_ context.Context, d *driver) error {
		for _, name := range names {
			d.agents.Outdate(d.hostNamed(name))
		}
		return nil
	}
}
