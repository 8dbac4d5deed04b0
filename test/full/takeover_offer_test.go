package full

import (
	"strings"
	"testing"
)

// TestTakeoverOffer answers the question of join on a terminal. Only a yes turns unattended-upgrades off.
func TestTakeoverOffer(t *testing.T) {
	f := unmanagedHosts(t, 1)
	h := f.Hosts()[0]
	f.startServer()
	for _, c := range []struct{ name, keys, shows, periodic string }{
		{"enter", `\n`, "stays on", "1"},
		{"no", `n\n`, "stays on", "1"},
		{"ctrl-d", `\004`, "stays on", "1"},
		{"ctrl-c", `\003`, "finish its setup", "1"},
		{"yes", ` YES\n`, "is turned off", "0"},
	} {
		f.script(h, "systemctl stop afloat-agent; rm -rf /var/lib/afloat")
		code := 0
		if c.name == "ctrl-c" {
			code = 1
		}
		if screen := f.answering(h, "exec "+f.joinLine()+" --name "+c.name, c.keys, code); !strings.Contains(screen, c.shows) {
			t.Errorf("%s: want %q", c.name, c.shows)
		}
		f.prints(h, aptPeriodic, "ON='"+c.periodic+"'")
		f.prints(h, "systemctl is-active afloat-agent", "active")
	}
}
