package repository

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A new version that only fails keeps the takeover, because the update is about to undo it.
func TestALoneHostIsNeverLeftWithoutAnUpdater(t *testing.T) {
	const older = `echo 'unknown command "hand-back"' >&2; exit 1`
	const aptSwitch = "etc/apt/apt.conf.d/zz-afloat"
	for _, c := range []struct {
		call, agent string
		lone, want  bool
	}{
		{"upgrade 0.2.0", older, true, true}, {"1", older, true, true}, {"remove", "false", true, true}, {"0", "false", false, true},
		{"upgrade 9", "false", true, false}, {"1", "true", true, false}, {"upgrade 0.2.0", older, false, false},
	} {
		files := map[string]string{aptSwitch: "", "var/lib/afloat-takeover": "enable dnf-automatic.timer\nstart dnf-automatic.timer\n", "usr/bin/afloat-agent": "#!/bin/sh\n" + c.agent}
		if c.lone {
			files["etc/systemd/system/afloat-update.timer"] = ""
		}
		calls, root := scriptlet(t, "agent/postrm "+c.call, "0", files)
		_, err := os.Stat(filepath.Join(root, aptSwitch))
		if (err != nil) != c.want || (strings.Count(calls, "dnf-automatic.timer") == 2) != c.want {
			t.Errorf("%+v: apt's switch: %v, calls:\n%s", c, err, calls)
		}
	}
}
