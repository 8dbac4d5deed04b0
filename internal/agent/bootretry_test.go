package agent_test

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func (p *packageHost) orderReboot(generation uint64, nonce, release string, way wire.BootWay) {
	p.allow("r1")
	d := p.desired(generation, "")
	d.Action, d.Nonce, d.Kernel, d.Kexec, d.Soft = wire.ActionReboot, nonce, release, way == wire.BootKexec, way == wire.BootSoft
	p.server.order(d)
}

func (p *packageHost) trustsKexec() {
	p.t.Helper()
	if _, err := os.Stat(filepath.Join(p.folder.State, "no-kexec-reboot")); err == nil {
		p.t.Error("kexec was turned off")
	}
}

func TestBootWayThatBreaksTheHostIsDropped(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		way            wire.BootWay
		fault, release string
		update         bool
	}{
		"update hangs":                 {wire.BootKexec, "hangs", otherKernel, true},
		"update is unhealthy":          {wire.BootKexec, "unhealthy", otherKernel, true},
		"order hangs":                  {wire.BootKexec, "hangs", otherKernel, false},
		"order is unhealthy":           {wire.BootKexec, "unhealthy", otherKernel, false},
		"running kernel hangs":         {wire.BootKexec, "hangs", "", false},
		"soft reboot breaks an update": {wire.BootSoft, "unhealthy", "", true},
		"soft reboot breaks an order":  {wire.BootSoft, "unhealthy", "", false},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPackageHost(t)
			must(t, p.loader.BreakShortWays(c.fault))
			code, update := reason.KexecUnreliable, newKernel
			if c.way == wire.BootSoft {
				code, update = reason.SoftRebootFailed, pkg("libc", "2")
			}
			if p.start(); c.update {
				p.orderShort(update)
			} else {
				p.orderReboot(1, "n1", c.release, c.way)
			}
			if p.rebootsBy(c.way); c.fault != "hangs" || c.release != "" { // otherwise the reset has done the job
				p.goesDownBy(wire.BootFirmware)
				p.isDefault(p.loader, oldKernel)
				p.start()
			}
			r := p.took(wire.BootFirmware, code)
			if (r.Kernel.Release == otherKernel) != (c.release != "") {
				t.Errorf("the host runs %s", r.Kernel.Release)
			}
			p.isDefault(p.loader, r.Kernel.Release)

			if c.fault == "unhealthy" { // once may be chance
				p.orderReboot(2, "again", "", c.way)
				p.rebootsBy(c.way)
				p.rebootsBy(wire.BootFirmware)
				p.server.wait(p.id, "the return", func(r wire.Report) bool { return r.Nonce == "again" && r.Phase == wire.PhaseApplied && !r.Out })
			}
			p.orderReboot(3, "n2", "", c.way)
			p.rebootsBy(wire.BootFirmware)
			p.server.wait(p.id, "the remaining way", func(r wire.Report) bool {
				return r.Nonce == "n2" && r.Phase == wire.PhaseApplied && r.BootWays.Kexec == (c.way != wire.BootKexec) && r.BootWays.Soft == (c.way != wire.BootSoft)
			})
			must(t, os.Remove(filepath.Join(p.folder.State, "no-"+string(c.way)+"-reboot")))
			p.orderReboot(4, "n3", "", c.way)
			p.goesDownBy(c.way)
		})
	}
}

func TestBootWayOfABadKernelIsRepeatedOnce(t *testing.T) {
	p := newPackageHost(t)
	must(t, p.Sicken(otherKernel))
	p.start()
	p.orderReboot(1, "n1", otherKernel, wire.BootKexec)
	p.rebootsBy(wire.BootKexec)
	p.rebootsBy(wire.BootFirmware)
	p.rebootsBy(wire.BootFirmware)
	p.wait(wire.PhaseFailed, 1, "fell back to kernel "+oldKernel)
	p.trustsKexec()
}

func TestBootWaySurvivesServerOutages(t *testing.T) {
	p := newPackageHost(t)
	p.start()
	for i, outage := range []bool{true, false, true} {
		nonce := "n" + strconv.Itoa(i+1)
		p.orderReboot(uint64(i+1), nonce, "", wire.BootKexec)
		if p.goesDownBy(wire.BootKexec); outage {
			p.server.deaf.Store(true)
			p.start()
			p.goesDownBy(wire.BootFirmware)
			p.server.deaf.Store(false)
		}
		p.start()
		p.server.wait(p.id, "the return", func(r wire.Report) bool { return r.Nonce == nonce && r.Phase == wire.PhaseApplied && !r.Out })
		p.trustsKexec()
	}
}
