package agent_test

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// orderShort orders an update that may take both short ways.
func (p *packageHost) orderShort(pkgs ...packages.Package) {
	set := &packages.Set{Platform: debian, Packages: pkgs}
	p.server.locked(func() { p.server.set = set })
	p.allow("r1")
	d := p.desired(1, "")
	d.Action, d.Packages, d.Nonce, d.Kexec, d.Soft = wire.ActionPackages, packages.Order{Set: set.Digest(), Then: packages.ThenRestartOrReboot}, "n1", true, true
	p.server.order(d)
}

func (h *testHost) short(edit func(*agenttest.Short)) agenttest.Short {
	s, err := agenttest.Boots{Kernel: h.kernel}.Short(edit)
	must(h.t, err)
	return s
}

// goesDownBy expects a reboot of one way, and completes it. It leaves the agent stopped.
func (h *testHost) goesDownBy(way wire.BootWay) {
	h.t.Helper()
	polltest.Until(h.t, "a shutdown", func() bool { return h.kernel.Going(h.t.Context()) != "" })
	h.stop()
	if s := h.short(nil); s.Requested != way || (s.Image != "") != (way == wire.BootKexec) {
		h.t.Fatalf("the host goes down with %+v, want %s", s, way)
	}
	if way == wire.BootSoft {
		must(h.t, agenttest.Boots{Kernel: h.kernel}.EndSoftReboot())
	} else {
		must(h.t, h.kernel.Reboot())
	}
}

func (p *packageHost) rebootsBy(way wire.BootWay) {
	p.t.Helper()
	p.goesDownBy(way)
	p.with(func() { p.running = maps.Clone(p.installed) })
	p.start()
}

func (h *testHost) took(way wire.BootWay, code reason.Code) wire.Report {
	h.t.Helper()
	r := h.server.wait(h.id, "the way", func(r wire.Report) bool {
		return r.Phase == wire.PhaseApplied && r.Nonce == "n1" && !r.Out && r.Rebooted != nil && r.BootWays.Known()
	})
	if r.Rebooted.Way != way || r.Rebooted.Code != code || (r.Boot == "boot-1") != (way == wire.BootSoft) || len(r.Crashes) > 0 {
		h.t.Errorf("got %+v in %s with crashes %v, want %s %s", *r.Rebooted, r.Boot, r.Crashes, way, code)
	}
	return r
}

func TestBootWayOfAnUpdate(t *testing.T) {
	t.Parallel()
	libc := pkg("libc", "2")
	for name, c := range map[string]struct {
		pkgs  []packages.Package
		fails string
		way   wire.BootWay
		code  reason.Code
	}{
		"libc":                {[]packages.Package{libc}, "", wire.BootSoft, ""},
		"old systemd":         {[]packages.Package{libc}, "systemd", wire.BootKexec, reason.SoftRebootUnsupported},
		"soft reboot refused": {[]packages.Package{libc}, "soft-reboot", wire.BootFirmware, reason.SoftRebootFailed},
		"kernel":              {[]packages.Package{newKernel}, "", wire.BootKexec, reason.SoftRebootInsufficient},
		"image refused":       {[]packages.Package{newKernel}, "load", wire.BootFirmware, reason.KexecLoadFailed},
		"kexec refused":       {[]packages.Package{newKernel}, "kexec", wire.BootFirmware, reason.KexecLoadFailed},
		"boot loader":         {[]packages.Package{pkg("grub-pc", "2"), newKernel}, "", wire.BootFirmware, reason.FirmwareBootNeeded},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPackageHost(t)
			p.short(func(s *agenttest.Short) { s.Fails = c.fails })
			p.start()
			p.orderShort(c.pkgs...)
			p.rebootsBy(c.way)
			r := p.took(c.way, c.code)
			if (r.Kernel.Release == oldKernel) != (c.pkgs[0] == libc) {
				t.Errorf("the host runs %s", r.Kernel.Release)
			}
			p.isDefault(p.loader, r.Kernel.Release)
		})
	}
}

// The agent's time to reach the server is apart from the time for the other checks, which is short in these tests.
func TestBootWayWaitsForASlowServer(t *testing.T) {
	p := newPackageHost(t)
	p.start()
	p.orderShort(newKernel)
	p.goesDownBy(wire.BootKexec)
	p.with(func() { p.running = maps.Clone(p.installed) })
	p.server.deaf.Store(true)
	p.start()
	time.AfterFunc(2*p.options().VerifyWithin, func() { p.server.deaf.Store(false) })
	p.took(wire.BootKexec, reason.SoftRebootInsufficient)
}

func TestBootWayBackIsTheFirmware(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"hangs", "unhealthy"} {
		t.Run(fault, func(t *testing.T) {
			p := newPackageHost(t)
			if must(t, p.Sicken(otherKernel)); fault == "hangs" {
				must(t, p.loader.Break(otherKernel))
			}
			p.start()
			p.orderShort(newKernel, web2)
			p.rebootsBy(wire.BootKexec)
			if p.rebootsBy(wire.BootFirmware); fault == "unhealthy" {
				p.rebootsBy(wire.BootFirmware)
			}
			p.result(p.done(1), true, map[string]reason.Code{newKernel.Name: reason.PackageUnhealthy})
			p.isDefault(p.loader, oldKernel)
			p.trustsKexec()
		})
	}
}

func TestBootWaySoftIsTriedOnce(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*agenttest.Short){
		"sufficient":              nil,
		"a process survives":      func(s *agenttest.Short) { s.Survivor = true },
		"only the agent restarts": func(s *agenttest.Short) { s.SoftReboots = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			p := newPackageHost(t)
			h := p.testHost
			h.adjust = func(o *agent.Options) { o.Checks = p.Checks }
			h.start()
			h.allow("r1")
			d := h.desired(1, h.server.publish(h.bundle(agenttest.Module{Name: "one"})))
			h.server.order(d)
			h.wait(wire.PhaseApplied, 1, "")
			d.Generation, d.Action, d.Nonce, d.Soft = 2, wire.ActionReboot, "n1", true
			h.server.order(d)
			h.goesDownBy(wire.BootSoft)
			h.short(fault)
			if h.start(); fault != nil {
				h.goesDownBy(wire.BootFirmware)
				h.start()
				h.took(wire.BootFirmware, reason.SoftRebootFailed)
			} else if r := h.took(wire.BootSoft, ""); len(r.Live) != 1 || h.loads() != 1 || r.Pending.NeedsReboot() {
				t.Errorf("after %d loads the report is %+v", h.loads(), r)
			}
			if text, err := os.ReadFile(filepath.Join(h.folder.State, "journal")); err != nil || strings.Contains(string(text), `"kind":"acted"`) {
				t.Errorf("the journal has a record that older agents reject, or is unreadable: %v", err)
			}
		})
	}
}

func TestBootWayLeavesNoImage(t *testing.T) {
	t.Parallel()
	for name, interrupt := range map[string]func(*packageHost){
		"abort":       func(p *packageHost) { p.server.order(p.desired(2, "")) },
		"veto":        func(p *packageHost) { must(p.t, p.Object("a backup runs")) },
		"stop file":   func(p *packageHost) { must(p.t, os.WriteFile(filepath.Join(p.folder.Config, "stop"), nil, 0o600)) },
		"agent stops": func(p *packageHost) { p.stop() },
		"agent crashes": func(p *packageHost) {
			p.stop()
			p.short(func(s *agenttest.Short) { s.Image = otherKernel })
			p.start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPackageHost(t)
			p.errs["drain"] = os.ErrDeadlineExceeded
			p.start()
			p.allow("r1")
			d := p.desired(1, "")
			d.Action, d.Nonce, d.Kernel, d.Kexec = wire.ActionReboot, "n1", otherKernel, true
			p.server.order(d)
			if p.wait(wire.PhaseDraining, 1, "timeout"); !p.loader.HoldsKexec() {
				t.Fatal("no image was loaded before the drain")
			}
			if interrupt(p); name == "veto" {
				p.with(func() { delete(p.errs, "drain") })
			}
			polltest.Until(t, "the image to be unloaded", func() bool { return !p.loader.HoldsKexec() })
		})
	}
}
