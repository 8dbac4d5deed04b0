package drain

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestStopsOf(t *testing.T) {
	shipped, err := os.ReadFile("../../../packaging/examples/drain.d/10-postgresql")
	if err != nil {
		t.Fatal(err)
	}
	undeclared := strings.Replace(string(shipped), "afloat-stops", "", 1)
	for script, want := range map[string]string{
		"# afloat-stops: shop, redis@*.service 06379\nsystemctl stop other": "shop.service redis@*.service 6379",
		"# afloat-stops: nothing\nsystemctl stop shop":                      "",
		"systemctl --quiet stop --no-block 'a' b.socket $c 2>/dev/null":     "a.service b.socket",
		"ready && /bin/systemctl stop php8.2-fpm; sleep 1":                  "php8.2-fpm.service",
		"systemctl disable --now a\nservice b stop\n/etc/init.d/c stop":     "a.service b.service c.service",
		"# systemctl stop a\ntrue # service b stop\nsystemctl restart c":    "",
		"pg_ctlcluster 15 main stop":                                        "postgresql@*.service",
		"pg_ctlcluster 15 main status\necho do not stop":                    "",
		string(shipped): "",
		undeclared:      "postgresql@*.service",
	} {
		stop := stopsOf(script)
		if got := strings.Join(append(stop.Units, stop.Ports...), " "); got != want {
			t.Errorf("%.80q stops %q, want %q", script, got, want)
		}
	}
}

func TestStopFinderFollowsHooks(t *testing.T) {
	config := t.TempDir()
	var finder StopFinder
	if found := finder.Find(config); found != nil {
		t.Errorf("without hooks: %v", found)
	}
	dir := filepath.Join(config, DrainHooks)
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, script := range map[string]string{"10-shop": "# afloat-stops: no-such-shop 8080 8080\n", "20-wait": "sleep 1\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	found := finder.Find(config)
	if len(found) != 1 || found[0].Hook != "10-shop" || !found[0].StopsUnit("no-such-shop@a.service") || strings.Join(found[0].Ports, " ") != "8080" {
		t.Errorf("found %+v", found)
	}
}
