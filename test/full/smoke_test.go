package full

import (
	"context"
	"fmt"
	"io"
	"net"
	"regexp"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/lab/image"
)

// TestSmokeRebootWithDrain is the one real reboot of make test-system. A rollout drains a guest in the
// real HAProxy, boots another kernel through GRUB and returns the guest to rotation.
func TestSmokeRebootWithDrain(t *testing.T) {
	onlyInASuite(t)
	kernels := availableKernels(t)
	f := bootKernel(t, kernels.Old.Ref.String(), 1)
	h := f.Hosts()[0]
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	before, err := h.BootID(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if f.drained(ctx) {
		t.Fatal("the host is drained before the rollout starts")
	}

	id := f.rollInto("smoke", kernels.New.Ref.Release, "unavailable: 100%")
	for !f.drained(ctx) {
		time.Sleep(100 * time.Millisecond)
	}
	if now, err := h.BootID(ctx); err != nil || now != before {
		t.Errorf("the host was drained only after it had gone down (%v)", err)
	}
	if _, err := h.WaitBoot(ctx, before); err != nil {
		t.Fatal(err)
	}
	if !f.drained(ctx) {
		t.Error("the host returned to rotation before its services had started")
	}

	f.untilRollout(15*time.Minute, id, complete)
	if got := f.script(h, "uname -r"); got != kernels.New.Ref.Release {
		t.Errorf("the host runs %s, want %s", got, kernels.New.Ref.Release)
	}
	if err := f.Proxy().WaitAllUp(ctx); err != nil {
		t.Fatalf("the host did not return to rotation: %v", err)
	}
}

// TestSmokePackages is the short form of the packages suite: one container takes an update, and reverts a broken one.
func TestSmokePackages(t *testing.T) {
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

// availableKernels returns the kernels of the other suites, whose image may be cached, or the
// newest two if Debian has dropped those.
func availableKernels(t *testing.T) image.Pair {
	t.Helper()
	offers, err := kit.Available(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	pair, err := image.Choose(offers, kernel)
	if err != nil {
		pair, err = image.Choose(offers, "")
	}
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

// drained reports whether HAProxy was told to send the host no requests. It reads the
// administrative state, because the status of a drained server is DOWN while its checks fail.
func (f *fleet) drained(ctx context.Context) bool {
	f.Helper()
	conn, err := new(net.Dialer).DialContext(ctx, "unix", f.Proxy().Socket())
	if err != nil {
		f.Fatalf("%v\n%s", err, f.afloat("host", "list"))
	}
	defer conn.Close()
	fmt.Fprintln(conn, "show servers state hosts")
	answer, err := io.ReadAll(conn)
	state := adminState.FindSubmatch(answer)
	if err != nil || state == nil {
		f.Fatalf("HAProxy answered %q (%v)", answer, err)
	}
	return string(state[1]) != "0"
}

// adminState captures srv_admin_state, the seventh column.
var adminState = regexp.MustCompile(`(?m)^\d+ hosts \d+ h1 \S+ \d+ (\d+) `)
