package democmd

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/sim"
)

const (
	historyDays = 32
	oneDay      = 24 * time.Hour
)

var (
	admin  = audit.Actor{Kind: audit.ActorOperator, Name: "admin", Role: "admin"}
	oncall = audit.Actor{Kind: audit.ActorOperator, Name: "oncall", Role: "operator"}
	ci     = audit.Actor{Kind: audit.ActorOperator, Name: "ci", Role: "operator"}
)

// story is a fleet, and what has happened to it in the last month.
type story struct {
	roles    []role
	releases []release                   // oldest first
	events   func(now time.Time) []event // in any order
	// advice returns what to try first, once the history is over. It may be nil.
	advice func(context.Context, *driver) (string, error)
}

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
)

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
		if err := d.importAdvisories(ctx); err != nil {
			return err
		}
		return d.resendAll()
	}
}

// exploit puts a package's CVE on the list of known-exploited CVEs.
func exploit(id cve.ID) action {
	return func(ctx context.Context, d *driver) error {
		d.exploited = map[cve.ID]string{id: d.clock.now().Format(time.DateOnly)}
		return d.importAdvisories(ctx)
	}
}

func (d *driver) importAdvisories(ctx context.Context) error {
	data, err := d.archive.advisories(d.clock.now())
	if err != nil {
		return err
	}
	if _, err := d.server.Updates.Import(ctx, ci, data, false); err != nil || d.exploited == nil {
		return err
	}
	_, err = d.server.Updates.Import(ctx, ci, advisory.OfExploited(cve.Exploits{Date: d.clock.now(), Added: d.exploited}), false)
	return err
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
		d.knownCVEs = n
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
