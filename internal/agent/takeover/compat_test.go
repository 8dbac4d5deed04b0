package takeover

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/settings"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestTakeoverOfLastRelease(t *testing.T) {
	const want = `[db-* /^php[78]$/] [lib*] origins [origin=Docker\, Inc.,suite=${distro_codename}] [Tue,Thu *-*-* 01:15:00] 1h30m0s false 02:30 false [ops@example.com] change` + "\n"
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/takeover-1") {
		f := newHost(t, updateTimer, map[string]string{})
		must(t, os.CopyFS(f.Root, os.DirFS(dir)))
		loaded := settings.New(new(string), new(f.path("etc/afloat")))
		must(t, loaded.Load())
		s := loaded.Standalone
		if got := fmt.Sprintln(s.Exclude.Strings(), s.Only.Strings(), s.Updates, s.Origins, s.Schedule, s.Delay, s.Restart, s.Reboot, s.RebootWithUsers, s.Mail, s.MailOn); got != want {
			t.Errorf("%s:\ngot  %swant %s", dir, got, want)
		}
		if !f.TakenOver() || !f.HasTimers() {
			t.Errorf("%s: the takeover is not recognised", dir)
		}

		must(t, f.Restore(t.Context()))
		must(t, f.RemoveTimers(t.Context()))
		left, err := filepath.Glob(f.path("etc/*/*/*afloat*"))
		must(t, err)
		if len(left) > 0 || f.TakenOver() || !f.enabled[aptTimer] || !f.active[aptTimer] {
			t.Errorf("%s: the hand-back leaves the files %v, and the timers %v and %v", dir, left, f.enabled, f.active)
		}
	}
}
