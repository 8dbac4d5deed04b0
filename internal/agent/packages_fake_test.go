package agent_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/host/configtest"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

var debian = packages.Platform{OS: "debian", Release: "12", Arch: "amd64"}

// Versions of the package web that misbehave.
const (
	failsToStart  = "2-fails"
	failsProbe    = "2-sick"
	failsPostinst = "2-postinst"
)

// packageHost is a host with the packages web and libc. It is its own package manager, service
// manager and load balancer. web.service runs web, and only a reboot replaces the libc in use.
type packageHost struct {
	*testHost
	agenttest.Checks
	loader agenttest.Boots
	root   string
	config update.Config
	only   string        // of the next undo order
	watch  time.Duration // of the next order
	// keptKernels takes the argument of each RemoveOldKernels.
	keptKernels chan []string

	mu        sync.Mutex
	installed map[string]string
	running   map[string]string // the versions in memory
	half      bool              // an installation was interrupted
	out, sick bool
	migrated  bool // the checks fail with version 1 of web
	restarted bool // web.service was
	exits     int  // its automatic restarts
	listTakes time.Duration
	// misconfigured is the version of web whose configuration fails its test, and lost what the host lacks once web is updated.
	misconfigured string
	lost          []compare.Entry
	crashes       probe.Crashes    // since web was restarted with a new version
	rules         restart.Rules    // of the next order
	errs          map[string]error // by effect
	effects       []string
	crashAt       int // the effect in the middle of which the agent hangs, from 1
	hung          chan struct{}
	release       chan struct{} // lets a hung effect finish
}

func newPackageHost(t *testing.T) *packageHost {
	t.Parallel()
	h := joined(t, startServer(t), newPublisher(t))
	p := &packageHost{testHost: h, Checks: agenttest.Checks{Kernel: h.kernel}, loader: agenttest.Boots{Kernel: h.kernel}, root: t.TempDir(),
		installed: map[string]string{"web": "1", "libc": "1"}, errs: map[string]error{}, hung: make(chan struct{}), release: make(chan struct{}),
		keptKernels: make(chan []string, 100)}
	p.running, p.config = maps.Clone(p.installed), update.Config{State: h.folder.State, Enabled: true, SharedProcess: true}
	must(t, os.MkdirAll(filepath.Join(p.root, "var/lib/dpkg"), 0o755))
	h.boots, h.limits.Proven = p.loader, time.Minute
	h.adjust = func(o *agent.Options) {
		p.config.Log, o.Checks, o.Rotation = o.Log, packageChecks{p.Checks, p}, p
		o.Packages = update.New(p.config, update.Host{Root: p.root, Manager: p, Installer: p, Loader: p, Services: p, Origins: p,
			Platform: func() (packages.Platform, error) { return debian, nil }})
	}
	return p
}

func (p *packageHost) with(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

// effect records a change to the host, and makes it unless the test has the agent die first.
func (p *packageHost) effect(ctx context.Context, name string, change func() error) (err error) {
	hangs := false
	p.with(func() {
		p.effects = append(p.effects, name)
		if !p.out && (name == "install" || name == "undo" || name == "restart") {
			p.t.Errorf("%s while the host is in rotation", name)
		}
		if hangs = len(p.effects) == p.crashAt; hangs && (name == "install" || name == "undo") {
			p.half = true
		}
	})
	if hangs {
		close(p.hung)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-p.release:
		}
	}
	p.with(func() {
		if err = p.errs[name]; err == nil && change != nil {
			err = change()
		}
	})
	return err
}

func (p *packageHost) Refresh(ctx context.Context) error {
	return p.effect(ctx, "refresh", func() error { delete(p.errs, "stale lists"); return nil })
}

func (p *packageHost) OtherUpdaters(context.Context) []string { return []string{"unattended-upgrades"} }
func (p *packageHost) Prune(...pkgmgr.Transaction) error      { return nil }

func (p *packageHost) RemoveOldKernels(_ context.Context, keep []string) ([]string, error) {
	p.keptKernels <- keep
	return nil, errors.New("a failure is only logged")
}

func (p *packageHost) Pending(context.Context) (l packages.List, err error) {
	var takes time.Duration
	defer func() { time.Sleep(takes) }()
	p.with(func() {
		l.Format, err, takes = packages.Deb, p.errs["list"], p.listTakes
		l.Updates = []packages.Update{{Package: pkg("linux-image-"+otherKernel, "1")}}
		if p.installed["web"] == "1" {
			l.Updates = append(l.Updates, packages.Update{Package: pkg("web", "2"), Installed: "1"})
		}
	})
	return l, err
}

func (p *packageHost) Prepare(ctx context.Context, set *packages.Set) (t pkgmgr.Transaction, err error) {
	err = p.effect(ctx, "prepare", func() error {
		for _, want := range set.Packages {
			if old := p.installed[want.Name]; old < want.Version {
				t.Changes = append(t.Changes, pkgmgr.Change{Package: want, Old: old, File: "new", OldFile: "old", Source: want.Name, Unit: len(t.Units)})
				t.Units = append(t.Units, pkgmgr.Unit{})
			}
		}
		return p.errs["stale lists"]
	})
	return t, err
}

func (p *packageHost) Install(ctx context.Context, t pkgmgr.Transaction) error {
	return p.effect(ctx, "install", func() error {
		for _, c := range t.Changes {
			p.installed[c.Name] = c.Version
		}
		if p.half = p.installed["web"] == failsPostinst; p.half {
			return errors.New("the postinst script of web failed\ncannot bind port 80")
		}
		return p.writeStatus()
	})
}

func (p *packageHost) Undo(ctx context.Context, t pkgmgr.Transaction) error {
	return p.effect(ctx, "undo", func() error {
		id, err := p.kernel.Kernel()
		for _, c := range t.Changes {
			if c.Name == "linux-image-"+id.Release || err != nil {
				p.t.Errorf("removing the running kernel (%v)", err)
			}
			if p.installed[c.Name] = c.Old; c.Old == "" {
				delete(p.installed, c.Name)
			}
		}
		p.half = false
		return p.writeStatus()
	})
}

func (p *packageHost) writeStatus() error {
	return os.WriteFile(filepath.Join(p.root, "var/lib/dpkg/status"), fmt.Append(nil, p.installed), 0o644)
}

func (p *packageHost) Able() (err error) {
	p.with(func() { err = p.errs["loader"] })
	return err
}

func (p *packageHost) Pin(ctx context.Context, release string) error {
	return p.effect(ctx, "pin", func() error { return p.loader.Keep(ctx, release) })
}

func (p *packageHost) Keep(ctx context.Context, release string) error {
	return p.loader.Keep(ctx, release)
}

func (p *packageHost) Revive(ctx context.Context, names []string) error {
	if !slices.Equal(names, []string{"web.service"}) {
		p.t.Errorf("restarting %v", names)
	}
	return p.effect(ctx, "restart", func() error { p.running["web"], p.restarted = p.installed["web"], true; return nil })
}

func (p *packageHost) Services(context.Context, ...string) ([]unit.Service, error) {
	web := unit.Service{Name: "web.service", State: unit.Running, Age: math.MaxInt64}
	p.with(func() {
		if web.Restarts = p.exits; p.restarted {
			web.Age = 0
		}
		if p.running["web"] == failsToStart {
			web.State = unit.Failed
		}
	})
	return []unit.Service{{Name: "long-dead.service", State: unit.Failed}, web}, nil
}

func (p *packageHost) Log(context.Context, string) (string, error) {
	return "cannot bind port 80\n", nil
}

func (p *packageHost) Of(context.Context, string) (own, programs, libraries []string) {
	return []string{"web"}, nil, []string{"libc"}
}

func (p *packageHost) Leave(ctx context.Context) error {
	return p.effect(ctx, "drain", func() error { p.out = true; return nil })
}

func (p *packageHost) Enter(ctx context.Context) error {
	return p.effect(ctx, "return", func() error {
		if p.out = false; p.half || p.running["web"] == failsToStart || p.running["web"] == failsProbe {
			p.t.Errorf("a broken host returned to rotation: %v, half installed: %v", p.running, p.half)
		}
		return nil
	})
}

func (p *packageHost) Serve(context.Context) error { return nil }
func (p *packageHost) Halted() ([]string, error)   { return nil, nil }

func (p *packageHost) Where(context.Context) (out bool, by string, err error) {
	p.with(func() { out = p.out })
	return out, "", nil
}

type packageChecks struct {
	inner
	p *packageHost
}

type inner = agenttest.Checks

func (c packageChecks) Services(_ context.Context, rules restart.Rules, _ time.Time) (all []restart.Service, err error) {
	c.p.with(func() {
		for _, name := range []string{"libc", "web"} {
			s := restart.Service{Unit: map[string]string{"web": "web.service", "libc": "dbus.service"}[name], Owners: []string{name}}
			if v := c.p.running[name]; v != c.p.installed[name] && v != failsToStart {
				s.Stale = restart.ByFile
			}
			rules.OfHost(&s)
			all = append(all, s)
		}
	})
	return all, nil
}

func (c packageChecks) TestConfigurations(_ context.Context, _ string, units []string) (failed []configtest.Failure, err error) {
	c.p.with(func() {
		if c.p.installed["web"] == c.p.misconfigured && slices.Contains(units, "web.service") {
			failed = []configtest.Failure{{Unit: "web.service", Detail: "unknown directive"}}
		}
	})
	return failed, nil
}

func (c packageChecks) Snapshot(context.Context) (all compare.Snapshot, err error) {
	c.p.with(func() { all = slices.Clone(c.p.lost) })
	return all, nil
}

// Missing keeps a lasting entry lost after an undo.
func (c packageChecks) Missing(_ context.Context, _ string, before compare.Snapshot) (gone []compare.Entry, err error) {
	c.p.with(func() {
		for _, e := range c.p.lost {
			if slices.Contains(before, e) && (c.p.running["web"] != "1" || e.Lasting() && c.p.restarted) {
				gone = append(gone, e)
			}
		}
	})
	return gone, nil
}

func (c packageChecks) Crashes(context.Context, probe.CrashQuery) (all probe.Crashes, err error) {
	c.p.with(func() {
		if c.p.running["web"] != "1" {
			all = c.p.crashes
		}
	})
	return all, nil
}

func (c packageChecks) Pending(context.Context, string) (wire.Pending, error) {
	return wire.Pending{}, nil
}

func (c packageChecks) Dumps(context.Context, time.Duration) (map[string]int, error) { return nil, nil }

func (c packageChecks) Checks(ctx context.Context, config string) []string {
	wrong := c.inner.Checks(ctx, config)
	c.p.with(func() {
		if c.p.running["web"] == failsProbe || c.p.sick && c.p.running["web"] != "1" || c.p.migrated && c.p.running["web"] == "1" {
			wrong = append(wrong, "web does not answer")
		}
	})
	return wrong
}

func pkg(name, version string) packages.Package {
	return packages.Package{Name: name, Arch: "amd64", Version: version}
}

// order sends an install or undo order. Its nonce is "n" and the generation.
func (p *packageHost) order(generation uint64, undo bool, then packages.Then, pkgs ...packages.Package) {
	set := &packages.Set{Platform: debian, Packages: pkgs}
	p.server.locked(func() { p.server.set = set })
	p.allow("r1")
	d := p.desired(generation, "")
	d.Action, d.Packages, d.Nonce = wire.ActionPackages, packages.Order{Undo: undo, Set: set.Digest(), Then: then, Only: p.only}, fmt.Sprint("n", generation)
	d.Restarts, d.Watch = p.rules, p.watch
	p.server.order(d)
}

// powerCycle ends the agent and the boot, and starts both again.
func (p *packageHost) powerCycle() {
	p.stop()
	must(p.t, p.kernel.Reboot())
	p.with(func() { p.running = maps.Clone(p.installed) })
	p.start()
}

// reboots waits until the agent reboots the host, and lets it come back.
func (p *packageHost) reboots() {
	p.t.Helper()
	polltest.Until(p.t, "the host to reboot", func() bool { return p.kernel.Going(p.t.Context()) == wire.GoingReboot })
	p.powerCycle()
}

func (p *packageHost) done(generation uint64) wire.Report {
	p.t.Helper()
	return p.server.wait(p.id, "that it is done", func(r wire.Report) bool {
		return r.Phase == wire.PhaseApplied && r.Nonce == fmt.Sprint("n", generation) && !r.Out
	})
}

// has checks the version of web on disk and in memory, and the effects so far unless they are "".
func (p *packageHost) has(version, effects string) {
	p.t.Helper()
	p.with(func() {
		if p.installed["web"] != version || p.running["web"] != version || p.half {
			p.t.Errorf("installed %v, running %v, half installed: %v; want web %s", p.installed, p.running, p.half, version)
		}
		if got := fmt.Sprint(p.effects); effects != "" && got != "["+effects+"]" {
			p.t.Errorf("effects are %s, want [%s]", got, effects)
		}
	})
}
