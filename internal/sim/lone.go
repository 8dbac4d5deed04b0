package sim

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// loneState is what a host without a server has in place of a daemon.
type loneState struct {
	// running is set while a run carries out an order. Nothing acts on the host otherwise.
	running bool
	watch   time.Duration
	// noted is the last action with a record that the run has not seen, or nil. rest is the one at which the agent waits.
	noted *converge.Action
	rest  converge.Action
	// dead are the services that had failed before the last installation. They say nothing about it.
	dead []string
}

// note keeps an action for the run. l may be nil.
func (l *loneState) note(a *converge.Action) {
	if l == nil {
		return
	}
	l.rest = *a
	if a.Record.Kind != "" {
		l.noted = new(*a)
	}
}

// noteDeadServices takes the baseline of a lone host's installation.
func (h *host) noteDeadServices(now time.Duration) {
	h.lone.dead = nil
	for _, f := range h.breakage(now) {
		if f.Service != "" {
			h.lone.dead = append(h.lone.dead, f.Service)
		}
	}
}

// Lone is a virtual host without a server or a drain. It takes the executor's part in the runs of package
// alone, so its methods without a comment are those of alone.Executor and executor.Machine.
type Lone struct {
	a *Agents
	i int
}

// AddLone boots a host without a server. Its place is the number of hosts before it.
func (a *Agents) AddLone(name string, r *Repository) Lone {
	l := Lone{a, a.Add(fleet.HostID(name), nil)}
	a.UseRepository(l.i, name, r)
	h := l.host()
	h.lone, h.quiet = &loneState{}, true
	return l
}

func (l Lone) host() *host { return &l.a.w.hosts[l.i] }

func (l Lone) State() *converge.Journal { return &l.host().j }

func (l Lone) Begin(watch time.Duration) {
	h := l.host()
	h.lone.running, h.lone.watch, h.lone.noted = true, watch, nil
	h.checked, h.pkgs.watch = nil, hostWatch{}
	if h.m != nil {
		h.m.probes, h.m.ready = 0, converge.Ready{}
	}
}

func (l Lone) Rest() { l.host().lone.running = false }

func (l Lone) OfferPackages(_ wire.Desired, set *packages.Set) error {
	l.host().offer(set)
	return nil
}

func (l Lone) Record(_ context.Context, records ...converge.Record) error {
	h := l.host()
	o, now := l.Observe(h.j)
	if o.Boot != h.j.Boot {
		records = slices.Insert(records, 0, h.j.Next(nil, &o, now).Record)
	}
	for _, r := range records {
		r.Boot, r.Uptime, r.Time = o.Boot, now, l.Now()
		if err := h.j.Add(&r); err != nil {
			return err
		}
	}
	return nil
}

// Step lets the agent act until it waits. It returns that wait, after one action for all that the agent has recorded.
func (l Lone) Step(context.Context) (converge.Action, error) {
	h := l.host()
	h.run(l.a.s, l.a.w.now)
	if a := h.lone.noted; a != nil {
		h.lone.noted = nil
		return *a, nil
	}
	return h.lone.rest, nil
}

// Finish has nothing to do, because Step has carried the action out.
func (Lone) Finish(context.Context, converge.Action) {}

func (Lone) Backoff(a converge.Action) time.Duration {
	if a.Record.Kind != "" {
		return 0
	}
	return probeEvery
}

func (l Lone) Observe(converge.Journal) (converge.Observed, time.Duration) {
	h, now := l.host(), l.a.w.now
	return *h.observe(l.a.s, now), h.clock(now)
}

func (Lone) Stopped() bool { return false }

func (l Lone) Drains() bool { return l.host().settings().Drains }

func (l Lone) FailsChecks(_ context.Context, all wire.HealthChecks) bool {
	return len(all) > 0 && l.host().failsChecks(l.a.s, l.a.w.now)
}

func (l Lone) Now() time.Time { return l.a.w.at(l.a.w.now) }

func (l Lone) Boot() (string, error) { return l.host().bootID(), nil }

func (l Lone) Uptime() (time.Duration, error) { return l.host().clock(l.a.w.now), nil }

func (l Lone) Kernel() (kernel.ID, error) { return *l.host().kernel, nil }

func (l Lone) Going(context.Context) wire.Going {
	if l.host().down {
		return wire.GoingOff
	}
	return ""
}

func (Lone) Ordered(time.Time) (string, error) { return "", nil }

// Pending returns the host's updates.
func (l Lone) Pending() packages.List {
	list, _ := l.host().pkgs.pending(l.Now())
	return *list
}

// Changes returns what an install order has changed, by unit. Installed is the version before it.
func (l Lone) Changes(of converge.InstalledSet) (all []packages.Update) {
	for _, c := range l.host().pkgs.transaction(of.Nonce).changes {
		all = append(all, packages.Update{Package: c.Package, Installed: c.old})
	}
	return all
}

// The remaining methods tell the truth about the host, whatever its runs have recorded.

// Calm reports whether the host is up, and nothing but its packages can be wrong with it.
func (l Lone) Calm() bool {
	h := l.host()
	f := h.pkgs.faults
	cannotInstall := f.DiskFull || f.InstallFails || f.HookFails
	damaged := f.UndoFails || f.Latent || len(h.pkgs.damage) > 0
	faulty := cannotInstall || damaged
	return !h.down && !faulty && !h.pkgs.isDisturbed(l.a.w.now)
}

// Culprits returns the packages that have broken the host.
func (l Lone) Culprits() []string { return l.host().pkgs.culprits(l.a.w.now) }

// ChangedAt returns when a package was last installed or undone, or the zero time.
func (l Lone) ChangedAt(name string) time.Time {
	i, updated := l.host().pkgs.installed[name]
	if !updated {
		return time.Time{}
	}
	return l.a.w.at(i.at)
}

// DefectOf returns what is wrong with a version on this host, if anything.
func (l Lone) DefectOf(p packages.Package) (d Defect, bad bool) {
	pkgs := l.host().pkgs
	i := slices.IndexFunc(pkgs.repository.defects, func(d Defect) bool { return d.concerns(pkgs.name, p.Name, p.Version) })
	if i < 0 {
		return d, false
	}
	return pkgs.repository.defects[i], true
}
