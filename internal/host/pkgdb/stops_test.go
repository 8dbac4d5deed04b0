package pkgdb

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestStoppers(t *testing.T) {
	for script, stops := range map[string]bool{
		"if [ -d /run/systemd/system ]; then\n\tdeb-systemd-invoke stop 'app.service' || true\nfi":                           true,
		"if [ \"$1\" = remove ]; then\n\tif true; then\n\t\techo\n\tfi\n\tinvoke-rc.d app stop\nfi":                          false,
		"if [ \"$1\" = remove ]; then echo; fi\ninvoke-rc.d app stop":                                                        true,
		"if [ \"$1\" = upgrade ] && [ -d /run/systemd/system ]\nthen\n systemctl stop app\nfi":                               true,
		"if [ \"$1\" != upgrade ]; then\n systemctl stop app\nfi":                                                            false,
		"if [ \"$1\" = upgrade ] && dpkg --compare-versions \"$2\" lt 2; then\n systemctl stop app\nfi":                      false,
		"case \"$1\" in\n remove|upgrade)\n  invoke-rc.d app stop\n  ;;\nesac":                                               true,
		"case \"$1\" in\n remove|deconfigure)\n  invoke-rc.d app stop\n  ;;\n upgrade|failed-upgrade)\n  ;;\nesac":           false,
		"[ \"$1\" = remove ] && systemctl stop app\n# stop app\necho we stop app\ndb_stop\nstart-stop-daemon --start -n app": false,
		"stop_it () {\n invoke-rc.d app stop\n}\nif [ \"$1\" = remove ]; then\n stop_it\nfi":                                 false,
		"case \"$1\" in\n upgrade)\n  true\n  ;;\n *)\n  invoke-rc.d app stop\n  ;;\nesac":                                   false,
		"case \"$1\" in\n remove)\n  true\n  ;;\n *)\n  invoke-rc.d app stop\n  ;;\nesac":                                    true,
		"systemctl disable --now app.service":                                                                                true,
		"systemctl disable app.service; systemctl enable other":                                                              false,
		"for u in app other; do\n systemctl stop $u\ndone":                                                                   true,
		"for u in app; do true; done\nsystemctl stop other":                                                                  false,
		"systemctl stop \\\n app": true,
		"for u in app; do\n true\ndone>/dev/null\nsystemctl stop other": false,
		". /usr/share/app/functions\nstop_version app":                  true,
	} {
		root := t.TempDir()
		dir := filepath.Join(root, "var/lib/dpkg/info")
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"app-1.2:amd64.prerm", "other.preinst", "third.postrm"} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(script), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		got := Database{Root: root}.Stoppers(&ScriptCache{})
		names := func(pkg string) bool {
			return slices.Contains(got[pkg], "app") || slices.Contains(got[pkg], "app.service")
		}
		if names("app-1.2") != stops || names("other") != stops || names("third") {
			t.Errorf("%s\ngives %q", script, got)
		}
	}
}

func TestRestarts(t *testing.T) {
	for script, restarts := range map[string]bool{
		`[ -z "$2" ] || systemctl try-restart app || true`:                                                              true,
		"case $1 in\n configure|abort-upgrade)\n  for u in app other; do\n   invoke-rc.d $u restart\n  done\n ;;\nesac": true,
		"if dpkg --compare-versions \"$2\" lt 2.36; then\n systemctl restart app\nfi":                                   false,
		"systemctl reload app\necho please run systemctl restart app":                                                   false,
	} {
		if got := runsOnUpgrade(script, restartCommand()); slices.Contains(got, "app") != restarts {
			t.Errorf("%s\ngives %q", script, got)
		}
	}
}

func TestScriptCacheFollowsUpdates(t *testing.T) {
	root := t.TempDir()
	script := filepath.Join(root, "var/lib/dpkg/info/app.prerm")
	var cache ScriptCache
	for _, unit := range []string{"old", "new"} { // dpkg renames the next version over the last
		err := errors.Join(os.MkdirAll(filepath.Dir(script), 0o755), os.WriteFile(script+"-next", []byte("systemctl stop "+unit), 0o644), os.Rename(script+"-next", script))
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if got := (Database{Root: root}).Stoppers(&cache); !slices.Contains(got["app"], unit) {
				t.Errorf("got %q, want %s", got, unit)
			}
		}
	}
	if err := os.Remove(script); err != nil {
		t.Fatal(err)
	}
	if got := (Database{Root: root}).Stoppers(&cache); len(got) > 0 {
		t.Errorf("got %q from a removed package", got)
	}
}
