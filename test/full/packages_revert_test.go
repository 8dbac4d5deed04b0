package full

import (
	"fmt"
	"testing"
)

// TestPackagesUpdateAndRevert has one container take an update, and revert a broken one.
func TestPackagesUpdateAndRevert(t *testing.T) {
	f := containers(t, 1, packagesFlags...)
	a := f.newArchive(f.shop("1.0.2", shopWorks), f.shop("1.0.3", shopCrashes))
	a.installShop("1.0.1")
	f.markDpkgLog()
	const policy = "name: shop\ntarget: {packages: %s}\nselect: host.os=debian\nwaves: [{size: 100%%, soak: 0s}]\nunavailable: 100%%\n"
	f.finishes(f.startOnce("1.0.3", fmt.Sprintf(policy, "[shop=1.0.2]")), complete)
	f.runsShop("1.0.2", f.Hosts()...)

	d := f.finishes(f.startOnce("1.0.3", fmt.Sprintf(policy, "security")), reverted)
	if !mentions("nginx.service").met(d) {
		f.Errorf("the reason for the revert does not name the service:\n%s", reasons(d))
	}
	if len(f.everUnpacked("1.0.3")) == 0 {
		f.Error("the broken version was never installed")
	}
	f.runsShop("1.0.2", f.Hosts()...)
	if e := f.historyMatchesDpkg(f.Hosts()[0]); len(e) != 2 || e[0].Outcome != "applied" || e[1].Outcome != "failed" || e[1].Rollout != d.ID || e[1].RequestedBy == "" {
		f.Errorf("want the update and the failed attempt in the history, got %+v", e)
	}
}
