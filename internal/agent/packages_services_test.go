package agent_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestPackagesFollowTheRestartRules(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		rules    restart.Rules
		settings string
		want     string
	}{
		{restart.Rules{}, "", "{[web.service] []}"},
		{restart.Rules{Never: []string{"web"}}, "", "{[] [{web.service restart-never}]}"},
		{restart.Rules{}, "restarts: {never: [web.service]}\n", "{[] [{web.service restart-never-host}]}"},
	} {
		t.Run(c.want, func(t *testing.T) {
			p := newPackageHost(t)
			p.rules = c.rules
			must(t, os.WriteFile(filepath.Join(p.folder.Config, "agent.yaml"), []byte(c.settings), 0o644))
			p.start()
			p.order(1, false, packages.ThenRestart, web2)
			r := p.done(1)
			if r.Restarts == nil || fmt.Sprintf("{%v %v}", r.Restarts.Outcome.Restart, r.Restarts.Outcome.Left) != c.want {
				t.Fatalf("got %+v", r.Restarts)
			}
			p.with(func() {
				if p.restarted != (len(r.Restarts.Outcome.Restart) > 0) {
					t.Errorf("restarted: %v", p.restarted)
				}
			})
		})
	}
}

func TestPackagesLeaveAMisconfiguredHostUntouched(t *testing.T) {
	p := newPackageHost(t)
	p.misconfigured = "1"
	p.start()
	p.order(1, false, packages.ThenRestart, web2)
	if r := p.wait(wire.PhaseRefused, 1, "the configuration of web.service fails its test: unknown directive"); r.Code != reason.ConfigTestFailed {
		t.Errorf("report is %+v", r)
	}
	p.has("1", "prepare")
}

func TestPackagesUpdateTheRestOfAMisconfiguredHost(t *testing.T) {
	p := newPackageHost(t)
	p.misconfigured = "1"
	p.start()
	p.order(1, false, packages.ThenRestart, web2, packages.Package{Name: "libc", Arch: "amd64", Version: "2"})
	p.result(p.done(1), true, map[string]reason.Code{"web": reason.ConfigTestFailed})
	p.has("1", "prepare drain install return")
}

func TestPackagesDoNotRestartAServiceWhoseConfigurationTheyBreak(t *testing.T) {
	p := newPackageHost(t)
	p.misconfigured = "2"
	p.start()
	p.order(1, false, packages.ThenRestart, web2)
	if r := p.wait(wire.PhaseFailed, 1, "unknown directive"); r.Code != reason.PackageUnhealthy || r.Out {
		t.Errorf("report is %+v", r)
	}
	p.has("1", "prepare drain install undo return")
}

func TestPackagesAreUndoneIfWorkersCrash(t *testing.T) {
	p := newPackageHost(t)
	p.crashes = probe.Crashes{"web.service": {time.Now(), time.Now()}}
	p.start()
	p.order(1, false, packages.ThenRestart, web2)
	if r := p.wait(wire.PhaseFailed, 1, "processes of unit web.service crashed 2 times"); r.Code != reason.PackageUnhealthy || r.Down != (wire.Down{}) {
		t.Errorf("report is %+v", r)
	}
	p.has("1", "prepare drain install restart undo restart return")
}

func TestPackagesKeepAHostDrainedThatHasLostARoute(t *testing.T) {
	p := newPackageHost(t)
	p.lost = []compare.Entry{{Kind: compare.Route, Name: "route:10.244.1.0/24"}}
	p.start()
	p.order(1, false, packages.ThenRestart, web2)
	r := p.wait(wire.PhaseFailed, 1, "undoing the update did not help")
	if r.Code != reason.RuleHostDown || r.Down.String() != "route:10.244.1.0/24 is missing; undoing the change did not help" {
		t.Errorf("report is %+v", r)
	}
	p.server.order(p.desired(2, ""))
	if r := p.wait(wire.PhaseVerifying, 2, "cannot return to rotation"); !r.Out || r.Down.Nonce != "n1" {
		t.Errorf("once the order is called off, the report is %+v", r)
	}
	p.has("1", "prepare drain install restart undo restart")
}
