package wayin

import (
	"os"
	"testing"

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
