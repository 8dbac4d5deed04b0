package full

import (
	"strings"
	"testing"
)

// TestOverlapKernelRevertKeepsPackages reverts a kernel rollout after a package update on the same hosts.
func TestOverlapKernelRevertKeepsPackages(t *testing.T) {
	f := boot(t, 2, packagesFlags...)
	first := f.Hosts()[0]
	old, next := first.Kernel.Release, f.script(first, otherKernel)
	f.newArchive(f.shop("1.0.2", shopWorks)).installShop("1.0.1")
	hostsRun := func(release, shop string) {
		t.Helper()
		for _, h := range f.Hosts() {
			if got := f.script(h, "uname -r"); got != release {
				t.Errorf("%s runs kernel %s, want %s", h.Name, got, release)
			}
			if saved := f.script(h, "grub-editenv list | grep ^saved_entry="); !strings.Contains(saved, release) {
				t.Errorf("%s has %s, want kernel %s as the default", h.Name, saved, release)
			}
		}
		f.runsShop(shop, f.Hosts()...)
	}

	id := f.rollInto("kernel", next, "unavailable: 100%")
	f.finishes(id, complete)
	hostsRun(next, "1.0.1")

	update := f.startOnce("1.0.2", "name: weekly\ntarget: {packages: [shop]}\nwaves: [{size: 100%, soak: 0s}]\nunavailable: 100%\ntimeouts: {stuck: 30m}\n")
	f.finishes(update, complete)
	hostsRun(next, "1.0.2")

	f.afloat("rollout", "revert", id, "--reason", "the new kernel is slow")
	f.finishes(id, reverted)
	hostsRun(old, "1.0.2")
	if d := f.finishes(update, complete); d.Coverage == nil || d.Coverage.Covered != len(f.Hosts()) {
		t.Errorf("the package rollout covers %+v, want all hosts", d.Coverage)
	}
	f.nothingWasRefused()
}
