package alone

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/standalone"
)

// choice is what a request selects from the pending updates.
type choice struct {
	standalone.Choice
	list      packages.List
	refreshed time.Time
	blocks    []update.Block // without the superseded ones
	// outdated is why the lists could not be refreshed. One dead archive must not keep the others' fixes out.
	outdated error
}

func (h Host) choose(ctx context.Context, req Request, blocks []update.Block) (c choice, err error) {
	if req.Refresh {
		if err := h.refresh(ctx, req.Wait); err != nil {
			c.outdated = fmt.Errorf("cannot refresh the package lists: %w", err)
		}
	}
	if c.list, c.refreshed, err = h.Packages.ListNow(ctx); err != nil {
		return c, errors.Join(c.outdated, fmt.Errorf("cannot list updates: %w", err))
	}
	blockedHere := func(u *packages.Update) bool { return blocksPackage(c.blocks, u.Package) }
	blocked := func(u *packages.Update) bool { return blockedHere(u) || slices.Contains(req.Avoid, u.Release()) }
	// Only a newer version that the settings select ends a block, which may free the block's other packages.
	c.blocks = slices.Clone(blocks)
	for before := -1; before != len(c.blocks); {
		if c.Choice, err = h.Packages.Select(ctx, &c.list, req.Selection, blocked); err != nil {
			return c, err
		}
		before = len(c.blocks)
		c.blocks = slices.DeleteFunc(c.blocks, func(b update.Block) bool { return b.SupersededBy(c.Updates, c.list.Format) })
	}
	binding := slices.DeleteFunc(slices.Clone(c.blocks), update.Block.Due)
	for _, u := range c.Blocked {
		if c.Set != nil && blocksPackage(binding, u.Package) { // so that the preparation names the block for an update that needs it
			c.Set.Dependencies = append(c.Set.Dependencies, u.Package)
		}
	}
	return c, nil
}

// refresh waits for a fault that may pass, such as the lock of the distribution's own daily refresh.
func (h Host) refresh(ctx context.Context, patience time.Duration) error {
	h.Progress("refreshing the package lists")
	for until, pause := time.Now().Add(patience), lookEvery; ; pause *= 2 {
		err := h.Packages.RefreshNow(ctx)
		if !errors.Is(err, boot.ErrForNow) || time.Until(until) < pause {
			return err
		}
		h.Progress("cannot refresh them yet: " + err.Error())
		if err := wait.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

func (c *choice) held() (groups []packages.LeftOut) {
	for _, u := range c.Held {
		groups = pkgmgr.Leave(groups, reason.PackageHeld, "excluded by the host", u.Package)
	}
	return groups
}

// Preview is what an update would do.
type Preview struct {
	// Refreshed is when the package lists were downloaded, if that is known.
	Refreshed time.Time `json:"refreshed,omitzero"`
	// Install lacks the dependencies, which are resolved with the download.
	Install    []Change           `json:"install"`
	Skipped    []packages.Package `json:"skipped,omitempty"`
	LeftOut    []packages.LeftOut `json:"left_out,omitempty"`
	Unselected []Change           `json:"unselected,omitempty"`
	// Services is what the update would do to the services. Stale are those that run old code already.
	Services restart.Outcome `json:"services,omitzero"`
	Stale    []string        `json:"stale,omitempty"`
	// StaleWorkloads run old code already too.
	StaleWorkloads StaleWorkloads `json:"stale_workloads,omitzero"`
	// Stops are the services that their own packages stop for longer than a restart.
	Stops []string `json:"stops,omitempty"`
	// RebootDue names what needs a reboot already.
	RebootDue []string `json:"reboot_due,omitempty"`
	// RebootFor names what would need a reboot, and Reboots is set if the run would do it.
	RebootFor []string `json:"reboot_for,omitempty"`
	Reboots   bool     `json:"reboots"`
	Warnings  []string `json:"warnings,omitempty"`
	// RefusedHooks is why the agent would not run some hooks. The update would then fail before it changes anything.
	RefusedHooks []string `json:"refused_hooks,omitempty"`
}

func changeOf(u packages.Update) Change {
	return Change{u.Name, u.Arch, u.Release().Source(), u.Installed, u.Version}
}

// Preview changes nothing, apart from the package lists if the request refreshes them.
func (h Host) Preview(ctx context.Context, req Request) (*Preview, error) {
	state, err := Load(h.State)
	if err != nil {
		return nil, err
	}
	state.Blocks = slices.DeleteFunc(state.Blocks, update.Block.Due) // the run tries them again
	c, err := h.choose(ctx, req, state.Blocks)
	if errors.Is(err, pkgmgr.ErrNoLists) && !req.Refresh {
		return nil, problem.WithHint(err, "add --refresh to download them")
	}
	if err != nil {
		return nil, err
	}
	exec := executor.NewRunner(h.Options)
	services, err := exec.Services(ctx, time.Time{})
	if err != nil {
		return nil, err
	}
	bootID, err := h.Machine.Boot()
	if err != nil {
		return nil, err
	}
	due := withoutLasting(h.pending(ctx, state.Blocks), state.Runs, bootID)
	p := &Preview{Refreshed: c.refreshed, Install: []Change{}, LeftOut: c.held(), RebootDue: rebootReasons(due), RefusedHooks: exec.RefusedHooks()}
	if req.Kind == KindUpdate { // status only counts the updates
		p.Warnings, _ = h.warnings(ctx, req, &c)
		p.Warnings = slices.Concat(p.Warnings, exec.ProbeWarnings(), h.skipWarnings(services))
	}
	p.RebootFor = p.RebootDue
	p.addPackages(&c, h.Packages.Loader)
	p.addServices(services, req.then())
	p.StaleWorkloads = h.staleWorkloads()
	warn := func(applies bool, text string) {
		if applies {
			p.Warnings = append(p.Warnings, text)
		}
	}
	if len(p.RebootFor) > 0 {
		rules, obstacle := h.feasible(ctx, req.Rules)
		p.Reboots = rules.Reboot
		warn(obstacle != "", "the host cannot reboot now: "+obstacle)
	}
	if req.Kind == KindUpdate {
		p.Warnings = append(p.Warnings, h.workloadWarnings(ctx, p, services)...)
	}
	for _, x := range p.Install {
		crossing, crosses := h.Packages.DataStores.Crossing(x.Name, x.From, x.To)
		warn(crosses, crossing.String()+", which is irreversible; back up its data first")
	}
	warn(c.outdated != nil, fmt.Sprint(c.outdated))
	warn(state.Open != nil, "an earlier run has not ended; the next update finishes it first")
	warn(exec.Stopped(), "no update can run, because "+errStopped.Error())
	return p, nil
}

// addPackages sorts the pending updates. It asks the loader only if one has a kernel.
func (p *Preview) addPackages(c *choice, loader update.Loader) {
	kernels := map[packages.Release]string{}
	for _, u := range c.list.Updates {
		if release := packages.KernelIn(u.Package); release != "" {
			kernels[u.Release()] = release
		}
	}
	var unsafe error
	if len(kernels) > 0 {
		unsafe = loader.Able()
	}
	for _, u := range c.Updates {
		kernel := kernels[u.Release()]
		switch i := slices.IndexFunc(c.list.LeftOut, func(l packages.LeftOut) bool { return slices.Contains(l.Packages, u.Package) }); {
		case i >= 0:
			p.LeftOut = pkgmgr.Leave(p.LeftOut, c.list.LeftOut[i].Code, c.list.LeftOut[i].Detail, u.Package)
		case kernel != "" && unsafe != nil:
			p.LeftOut = pkgmgr.Leave(p.LeftOut, reason.PackageKernelUnsafe, "the kernel would have no fallback: "+unsafe.Error(), u.Package)
		default:
			if p.Install = append(p.Install, changeOf(u)); kernel != "" {
				p.RebootFor = union(p.RebootFor, []string{"kernel " + kernel})
			}
		}
	}
	for _, u := range c.Blocked {
		p.Skipped = append(p.Skipped, u.Package)
	}
	for _, u := range c.Unselected {
		p.Unselected = append(p.Unselected, changeOf(u))
	}
}

func (p *Preview) addServices(services []restart.Service, then packages.Then) {
	var names []string
	for _, c := range p.Install {
		names = append(names, c.Name)
	}
	p.Stops = restart.Stopped(services, names)
	if p.Services = (restart.Rules{}).Forecast(services, names); then == packages.ThenNothing {
		p.Services = p.Services.Withheld()
	}
	p.Services.Left = slices.DeleteFunc(p.Services.Left, func(l restart.Left) bool { return restart.Negligible(l.Unit, l.Code) })
	for _, l := range p.Services.Left {
		if l.Code == reason.RestartByReboot {
			p.RebootFor = union(p.RebootFor, []string{l.Unit})
		}
	}
	for _, s := range services {
		if s.Due() {
			p.Stale = append(p.Stale, s.Unit)
		}
	}
}
