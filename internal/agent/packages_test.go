package agent_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

var (
	web2      = pkg("web", "2")
	newKernel = pkg("linux-image-"+otherKernel, "1")
	oldKernel = agenttest.DefaultID().Release
)

func TestPackagesInstallAndUndo(t *testing.T) {
	p := newPackageHost(t)
	p.start()
	p.order(1, true, packages.ThenRestart, web2) // the host has no record of it
	p.done(1)
	p.order(2, false, packages.ThenRestartOrReboot, web2)
	p.done(2)
	const install = "prepare drain install restart return"
	p.has("2", install)
	p.order(3, false, packages.ThenReboot, web2) // nothing to change
	p.done(3)
	p.has("2", install+" prepare")
	p.order(4, true, packages.ThenRestart, web2)
	p.done(4)
	p.order(5, true, packages.ThenRestart, web2)
	p.done(5)
	p.has("1", install+" prepare drain undo restart return")
}

func TestPackagesUndoOnlyTheLastChange(t *testing.T) {
	p := newPackageHost(t)
	p.start()
	for i, version := range []string{"2", "3"} {
		p.order(uint64(i+1), false, packages.ThenRestart, pkg("web", version))
		p.done(uint64(i + 1))
	}
	p.order(3, true, packages.ThenRestart, web2)
	p.wait(wire.PhaseRefused, 3, "changed web again")
	files, err := filepath.Glob(filepath.Join(p.folder.State, "transactions", "*"))
	must(t, err)
	for _, file := range files {
		must(t, os.WriteFile(file, []byte(`{"v":1,"changes":[{"name":"web","old":"0","old_file":"x"}]}`), 0o600))
	}
	p.order(4, true, packages.ThenRestart, pkg("web", "3"))
	p.wait(wire.PhaseRefused, 4, "does not match the journal")
	p.has("3", "")
}

func TestPackagesRevertedLocally(t *testing.T) {
	t.Parallel()
	for version, reason := range map[string]string{
		failsToStart:  "health check failed: unit web.service has failed",
		failsProbe:    "health check failed: web does not answer",
		failsPostinst: "update: the postinst script of web failed",
	} {
		t.Run(version, func(t *testing.T) {
			p := newPackageHost(t)
			p.start()
			p.order(1, false, packages.ThenRestart, pkg("web", version))
			if r := p.wait(wire.PhaseFailed, 1, reason); r.Out || r.Nonce != "" || !strings.HasPrefix(r.Reason, "cannot update packages: the agent reverted the update: ") {
				t.Errorf("report is %+v", r)
			}
			p.order(2, true, packages.ThenRestart, pkg("web", version))
			p.done(2)
			effects := "prepare drain install restart undo restart return"
			switch version {
			case failsPostinst:
				effects = "prepare drain install undo return"
			case failsToStart: // it may only have been knocked over
				effects = "prepare drain install restart restart undo restart return"
			}
			p.has("1", effects)
		})
	}
}

func TestPackagesStayDrainedIfTheRevertFails(t *testing.T) {
	p := newPackageHost(t)
	p.errs["undo"] = errors.New("no space left on device")
	p.start()
	p.order(1, false, packages.ThenRestart, pkg("web", failsToStart))
	if r := p.wait(wire.PhaseFailed, 1, "the revert failed too: no space left on device"); !r.Out || r.Nonce != "n1" {
		t.Errorf("report is %+v", r)
	}
	p.server.order(p.desired(2, ""))
	p.wait(wire.PhaseVerifying, 2, "cannot return to rotation")
	p.with(func() { delete(p.errs, "undo") })
	p.order(3, true, packages.ThenRestart, pkg("web", failsToStart))
	p.done(3)
	p.has("1", "")
}

func TestPackagesFailAfterTheReturn(t *testing.T) {
	p := newPackageHost(t)
	p.limits.Proven = 8 * time.Second
	p.start()
	p.order(1, false, packages.ThenRestart, web2)
	p.done(1)
	p.with(func() { p.sick = true })
	if r := p.wait(wire.PhaseFailed, 1, "health check failed: web does not answer"); r.Out || r.Nonce != "n1" {
		t.Errorf("report is %+v", r)
	}
	p.has("2", "prepare drain install restart return")
	p.order(2, true, packages.ThenRestart, web2)
	p.done(2)
	p.has("1", "")
}

func TestPackagesRefusedInRotation(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		reason string
		setUp  func(*packageHost)
		then   packages.Then
		pkg    packages.Package
	}{
		{"not enabled on this host", func(p *packageHost) { p.config.Enabled = false }, packages.ThenRestart, web2},
		{"web=2 is gone", func(p *packageHost) { p.errs["prepare"] = errors.New("web=2 is gone") }, packages.ThenRestart, web2},
		{"it needs a reboot", func(p *packageHost) { p.boots = nil }, packages.ThenReboot, web2},
	} {
		t.Run(c.reason, func(t *testing.T) {
			p := newPackageHost(t)
			c.setUp(p)
			p.start()
			p.order(1, false, c.then, c.pkg)
			p.result(p.wait(wire.PhaseRefused, 1, c.reason), false, nil)
			p.with(func() {
				if slices.Contains(p.effects, "drain") {
					t.Errorf("effects are %v", p.effects)
				}
			})
		})
	}
}

func TestPackagesWaitForAHealthyHost(t *testing.T) {
	p := newPackageHost(t)
	must(t, p.Sicken(oldKernel))
	p.start()
	p.order(1, false, packages.ThenRestart, web2)
	p.wait(wire.PhaseWaiting, 1, "unhealthy before the update: the service does not answer")
	p.has("1", "prepare")
}

func TestPackagesWaitForTheRightSetAndTheLock(t *testing.T) {
	p := newPackageHost(t)
	p.errs["stale lists"], p.errs["install"] = errors.New("web=2 is not found"), fmt.Errorf("%w: apt holds the lock", boot.ErrForNow)
	p.order(1, false, packages.ThenRestart, web2)
	p.server.locked(func() { p.server.set = &packages.Set{Platform: debian, Packages: []packages.Package{pkg("web", "9")}} })
	p.start()
	p.wait(wire.PhaseWaiting, 1, "the server has not sent the package set")
	p.order(1, false, packages.ThenRestart, web2)
	p.wait(wire.PhasePerforming, 1, "apt holds the lock")
	p.with(func() { delete(p.errs, "install") })
	p.done(1)
	p.has("2", "")
}

func TestPackagesInstallSurvivesOrdersAndTheStopFile(t *testing.T) {
	p := newPackageHost(t)
	p.crashAt = 3
	p.start()
	p.order(1, false, packages.ThenRestart, web2)
	<-p.hung
	p.server.order(p.desired(2, ""))
	p.wait(wire.PhasePerforming, 2, "installing packages")
	stop := filepath.Join(p.folder.Config, "stop")
	must(t, os.WriteFile(stop, nil, 0o644))
	p.wait(wire.PhaseWaiting, 2, "stop file")
	close(p.release)
	time.Sleep(200 * time.Millisecond)
	p.with(func() {
		if p.installed["web"] != "2" || p.running["web"] != "1" {
			t.Errorf("installed %v, running %v: want the installation finished and no restart", p.installed, p.running)
		}
	})
	must(t, os.Remove(stop))
	p.server.wait(p.id, "that it is back", func(r wire.Report) bool { return r.Phase == wire.PhaseIdle && r.Nonce == "n1" && !r.Out })
	p.has("2", "prepare drain install restart return")
}

// The agent's own upgrade is the case of a kill during the installation.
func TestPackagesCrashAtEveryStep(t *testing.T) {
	t.Parallel()
	for version, steps := range map[string]int{"2": 5, failsToStart: 7} {
		for step := 1; step <= steps; step++ {
			for _, cut := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/step %d/power cut %v", version, step, cut), func(t *testing.T) {
					p := newPackageHost(t).withDpkg()
					p.crashAt = step
					p.start()
					p.order(1, false, packages.ThenRestart, pkg("web", version))
					<-p.hung
					var during string
					p.with(func() { during = p.effects[step-1] })
					if p.stop(); cut {
						p.powerCycle()
					} else {
						p.start()
					}
					want, r := "1", wire.Report{}
					if version == "2" {
						r = p.server.wait(p.id, "an end", func(r wire.Report) bool { return r.Nonce == "n1" && r.Phase == wire.PhaseApplied })
						want = "2"
					} else {
						r = p.wait(wire.PhaseFailed, 1, "the agent reverted the update")
					}
					p.has(want, "")
					p.recordedOnce(version, want)
					if r.Out || len(r.Crashes) > 0 && (during == "install" || during == "undo") {
						t.Errorf("after a crash during %s, the report is %+v", during, r)
					}
				})
			}
		}
	}
}

func TestPackagesBootTheirKernelOnce(t *testing.T) {
	p := newPackageHost(t)
	p.start()
	p.order(1, false, packages.ThenRestartOrReboot, newKernel, web2)
	p.wait(wire.PhasePerforming, 1, "rebooting into kernel "+otherKernel)
	p.isDefault(p.loader, oldKernel)
	p.reboots()
	if r := p.done(1); r.Kernel.Release != otherKernel || len(r.Crashes) > 0 {
		t.Errorf("report is %+v", r)
	}
	p.isDefault(p.loader, otherKernel)
	p.has("2", "prepare drain pin install return")

	p.order(2, true, packages.ThenRestartOrReboot, newKernel, web2)
	p.reboots()
	if r := p.done(2); r.Kernel.Release != oldKernel {
		t.Errorf("report is %+v", r)
	}
	p.isDefault(p.loader, oldKernel)
	p.has("1", "")
}

func TestPackagesKernelFallsBack(t *testing.T) {
	t.Parallel()
	for cause, boots := range map[string]int{"failed to boot and the host fell back to " + oldKernel + ": Kernel panic": 1, "the service does not answer": 2} {
		t.Run(fmt.Sprint(boots), func(t *testing.T) {
			p := newPackageHost(t)
			if must(t, p.Sicken(otherKernel)); boots == 1 {
				must(t, p.loader.Break(otherKernel))
			}
			p.start()
			p.order(1, false, packages.ThenRestartOrReboot, newKernel, web2)
			for range boots {
				p.reboots()
			}
			r := p.done(1)
			left := p.result(r, true, map[string]reason.Code{newKernel.Name: reason.PackageUnhealthy}).LeftOut
			if r.Kernel.Release != oldKernel || len(r.Crashes) > 0 || !strings.Contains(fmt.Sprint(left), cause) {
				t.Errorf("report is %+v, and leaves out %v", r, left)
			}
			p.isDefault(p.loader, oldKernel)
			p.has("2", "")
		})
	}
}

func TestPackagesRebootForAnUnsafeService(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		then    packages.Then
		objects bool
		boot    string
	}{{"allowed", packages.ThenRestartOrReboot, false, "boot-2"}, {"not allowed", packages.ThenRestart, false, "boot-1"}, {"objection", packages.ThenRestartOrReboot, true, "boot-1"}} {
		t.Run(c.name, func(t *testing.T) {
			p := newPackageHost(t)
			p.crashAt = 3
			p.start()
			p.order(1, false, c.then, pkg("libc", "2"), web2)
			if <-p.hung; c.objects {
				must(t, p.Object("user ann is logged in"))
			}
			if close(p.release); c.boot == "boot-2" {
				p.reboots()
			}
			if r := p.done(1); r.Boot != c.boot || r.Kernel.Release != oldKernel {
				t.Errorf("report is %+v", r)
			}
			p.has("2", "")
		})
	}
}

func TestPackagesAreListedWithoutOptIn(t *testing.T) {
	p := newPackageHost(t)
	p.config.Enabled, p.config.Refresh = false, time.Millisecond
	p.start()
	first := p.server.wait(p.id, "a digest", func(r wire.Report) bool { return r.Updates.Digest != "" })
	if first.Updates.List != nil || len(first.Updates.Updaters) != 1 || slices.Contains(first.Abilities, wire.ActionPackages) {
		t.Errorf("report is %+v", first)
	}
	p.server.locked(func() { p.server.updates = true })
	p.server.order(p.desired(1, ""))
	list := p.server.wait(p.id, "the list", func(r wire.Report) bool { return r.Updates.List != nil }).Updates.List
	if list.Platform != debian || list.Kernel != otherKernel || len(list.Updates) != 2 {
		t.Errorf("list is %+v", list)
	}
	p.with(func() { p.installed["web"] = "2"; must(t, p.writeStatus()) })
	p.server.wait(p.id, "a shorter list", func(r wire.Report) bool { return r.Updates.List != nil && len(r.Updates.List.Updates) == 1 })
	p.with(func() { p.errs["list"], p.installed["x"] = errors.New("bad sources"), "1"; must(t, p.writeStatus()) })
	p.server.wait(p.id, "an error", func(r wire.Report) bool {
		return r.Updates.Digest == "" && r.Updates.Error == "cannot list updates: bad sources"
	})
	p.with(func() {
		if len(p.effects) > 0 {
			t.Errorf("effects are %v", p.effects)
		}
	})
}

func TestPackageListsAreRefreshed(t *testing.T) {
	p := newPackageHost(t)
	p.config.Refresh, p.errs["refresh"] = 100*time.Millisecond, errors.New("archive is down")
	p.start()
	p.server.wait(p.id, "the list and the error", func(r wire.Report) bool {
		return r.Updates.Digest != "" && strings.Contains(r.Updates.Error, "archive is down")
	})
	p.with(func() { delete(p.errs, "refresh") })
	p.server.wait(p.id, "no error", func(r wire.Report) bool { return r.Updates.Digest != "" && r.Updates.Error == "" })
}
