package agent_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// result checks the UpdateResult of a report.
func (p *packageHost) result(r wire.Report, changed bool, left map[string]reason.Code) wire.UpdateResult {
	p.t.Helper()
	if r.UpdateResult == nil {
		p.t.Fatalf("the report has no result: %+v", r)
	}
	if got := codesOf(r.UpdateResult.LeftOut); r.UpdateResult.Changed != changed || !maps.Equal(got, left) {
		p.t.Errorf("the result is %+v, want changed %v and %v left out", *r.UpdateResult, changed, left)
	}
	return *r.UpdateResult
}

func codesOf(groups []packages.LeftOut) map[string]reason.Code {
	codes := map[string]reason.Code{}
	for _, g := range groups {
		for _, pkg := range g.Packages {
			codes[pkg.Name] = g.Code
		}
	}
	return codes
}

func TestPackagesGoInWithoutTheCulprit(t *testing.T) {
	t.Parallel()
	for version, code := range map[string]reason.Code{failsToStart: reason.PackageUnhealthy, failsProbe: reason.PackageUnhealthy, failsPostinst: reason.PackageInstallFailed} {
		t.Run(version, func(t *testing.T) {
			p := newPackageHost(t)
			p.start()
			p.order(1, false, packages.ThenRestart, pkg("web", version), pkg("a", "2"), pkg("b", "2"), pkg("c", "2"))
			r := p.result(p.done(1), true, map[string]reason.Code{"web": code})
			if evidence := r.UnitLog + r.Output; r.Installations != 2 || !strings.Contains(evidence, "cannot bind port 80") {
				t.Errorf("the result is %+v", r)
			}
			p.has("1", "")
			p.with(func() {
				if drains := strings.Count(strings.Join(p.effects, " "), "drain"); drains != 1 || len(p.installed) != 5 {
					t.Errorf("installed %v after %v", p.installed, p.effects)
				}
			})
			p.stop()
			p.server.order(p.desired(2, "")) // so that the old report does not count
			p.start()
			p.order(3, true, packages.ThenRestart, pkg("web", version), pkg("a", "2"), pkg("b", "2"), pkg("c", "2"))
			p.result(p.done(3), false, nil)
			p.with(func() {
				if len(p.installed) != 2 {
					t.Errorf("installed %v after the undo", p.installed)
				}
			})
		})
	}
}

func TestPackagesFailAtTheSecondExitInRotation(t *testing.T) {
	p := newPackageHost(t)
	p.limits.Proven = 20 * time.Second
	p.start()
	p.order(1, false, packages.ThenRestart, web2, pkg("a", "2"))
	p.done(1)
	p.stop()
	p.with(func() { p.exits += 2 })
	p.start()
	if r := p.result(p.wait(wire.PhaseFailed, 1, packages.Unhealthy), true, map[string]reason.Code{"web": reason.PackageUnhealthy}); r.UnitLog == "" {
		t.Errorf("the result is %+v", r)
	}
}

func TestPackagesUndoOnlySomeSources(t *testing.T) {
	p := newPackageHost(t)
	p.start()
	set := []packages.Package{pkg("a", "2"), web2}
	p.order(1, false, packages.ThenRestart, set...)
	p.done(1)
	p.order(2, false, packages.ThenRestart, pkg("a", "3"))
	p.done(2)
	p.only = "web"
	p.order(3, true, packages.ThenRestart, set...) // the later change of a does not matter
	p.done(3)
	p.has("1", "")
	p.only = ""
	p.order(4, true, packages.ThenRestart, pkg("a", "3"))
	p.done(4)
	p.order(5, false, packages.ThenRestart, set...) // the set now has two transactions
	p.done(5)
	p.has("2", "")
	p.order(6, true, packages.ThenRestart, set...)
	p.done(6)
	p.has("1", "")
	p.with(func() {
		if p.installed["a"] != "" {
			t.Errorf("installed %v", p.installed)
		}
	})
}

func TestPackagesUndoEndsWithAFreshList(t *testing.T) {
	p := newPackageHost(t)
	p.start()
	before := p.server.wait(p.id, "a list", func(r wire.Report) bool { return r.Updates.Digest != "" }).Updates.Digest
	p.order(1, false, packages.ThenRestart, web2)
	p.server.wait(p.id, "a shorter list", func(r wire.Report) bool { return r.Updates.Digest != before && r.Nonce == "n1" })
	p.with(func() { p.listTakes = time.Second })
	p.order(2, true, packages.ThenRestart, web2)
	if r := p.done(2); r.Updates.Digest != before {
		t.Errorf("the undo ended with the list %s, want %s", r.Updates.Digest, before)
	}
}

func TestPackagesGoInWithoutAnUnsafeKernel(t *testing.T) {
	t.Parallel()
	for name, kernel := range map[string]packages.Package{"no fallback": newKernel, "overwrites the running one": pkg("linux-image-"+oldKernel, "2")} {
		t.Run(name, func(t *testing.T) {
			p := newPackageHost(t)
			if kernel == newKernel {
				p.errs["loader"] = errors.New("not set up")
			}
			p.start()
			left := map[string]reason.Code{kernel.Name: reason.PackageKernelUnsafe}
			p.order(1, false, packages.ThenRestart, kernel, web2)
			p.result(p.done(1), true, left)
			p.order(2, false, packages.ThenRestart, kernel)
			p.result(p.done(2), false, left)
			p.has("2", "prepare drain install restart return prepare")
			if kernel == newKernel {
				p.server.wait(p.id, "what it cannot install", func(r wire.Report) bool { return maps.Equal(codesOf(r.Updates.LeftOut), left) })
			}
		})
	}
}

func TestPackagesRemoveOldKernelsAroundAKernelUpdate(t *testing.T) {
	p := newPackageHost(t)
	p.limits.Proven = time.Second
	p.start()
	p.order(1, false, packages.ThenRestartOrReboot, newKernel)
	p.reboots()
	p.done(1)
	for _, want := range [][]string{{oldKernel}, slices.Sorted(slices.Values([]string{oldKernel, otherKernel}))} {
		select {
		case got := <-p.keptKernels:
			if !slices.Equal(got, want) {
				t.Errorf("kept %v, want %v", got, want)
			}
		case <-time.After(time.Minute):
			t.Fatal("old kernels were not removed")
		}
	}
}

func TestPackagesWithoutLists(t *testing.T) {
	p := newPackageHost(t)
	p.errs["list"] = pkgmgr.ErrNoLists
	p.start()
	p.server.wait(p.id, "that its updates are unknown", func(r wire.Report) bool { return r.Updates.Code == reason.EmptyUpdateList && r.Updates.Digest == "" })
}
