package wayin

import (
	"os"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/signals"
)

func TestPAMIsTestedAgainOnlyAfterAChange(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*pamHost)
		want   signals.State
	}{
		"nothing":            {func(*pamHost) {}, signals.Works},
		"a package":          {func(h *pamHost) { h.install("var/lib/dpkg/status", "") }, signals.Fails},
		"an rpm, in its log": {func(h *pamHost) { h.install("var/lib/rpm/rpmdb.sqlite-wal", "") }, signals.Fails},
		"a library":          {func(h *pamHost) { h.install("etc/ld.so.cache", "") }, signals.Fails},
		"a module":           {func(h *pamHost) { h.install(security+"pam_unix.so", "other") }, signals.Fails},
		"an include":         {func(h *pamHost) { h.install("etc/pam.d/common-account", commonAccount+"\n") }, signals.Fails},
		"a dropped input":    {func(h *pamHost) { h.must(os.Remove(h.path("etc/nsswitch.conf"))) }, signals.Fails},
	} {
		t.Run(name, func(t *testing.T) {
			h := newPAMHost(t)
			h.install("etc/nsswitch.conf", "")
			checker := h.checker()
			checker.Passes = &Passes{}
			before := working(t, checker, checker.findPAM(), "sudo")
			h.answers["account root"] = "1 su: Authentication failure" // only a new run can show that
			c.change(h)
			if got := checker.Read(t.Context(), signals.Query{}, before)[0]; got.State != c.want {
				t.Errorf("got %q (%s), want %q", got.State, got.Detail, c.want)
			}
			clear(h.answers)
			if got := checker.Read(t.Context(), signals.Query{}, before)[0]; got.State != signals.Works {
				t.Errorf("a failure was remembered: %q (%s)", got.State, got.Detail)
			}
		})
	}
}

func TestModuleIsLoadedAgainOnlyAfterAChangeOfItsFiles(t *testing.T) {
	const load, library = "load " + security + "pam_unix.so", "usr/lib/crypt/libcrypt.so.1"
	for changed, want := range map[string]signals.State{
		"usr/sbin/nginx":              signals.Works,
		library:                       signals.Fails,
		"usr/lib/crypt/libcrypt.so.2": signals.Fails,
		"etc/ld.so.cache":             signals.Fails,
		security + "pam_unix.so":      signals.Fails,
	} {
		h := newPAMHost(t)
		h.install(library, "")
		h.answers[load] = "0 \tlibcrypt.so.1 => /" + library + " (0x7f00)"
		checker := h.checker()
		checker.Passes = &Passes{}
		before := working(t, checker, checker.findPAM(), "sudo")
		h.answers[load] = "1 undefined symbol: crypt" // only a new run can show that
		time.Sleep(20 * time.Millisecond)             // a file's times have the resolution of the kernel's tick
		h.install("var/lib/dpkg/status", "")
		h.install(changed, "other")
		if got := checker.Read(t.Context(), signals.Query{}, before)[0]; got.State != want {
			t.Errorf("%s: got %q (%s), want %q", changed, got.State, got.Detail, want)
		}
	}
}
