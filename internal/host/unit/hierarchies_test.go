package unit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestProcessesInEachLayoutOfCgroups(t *testing.T) {
	for name, layout := range map[string]string{
		"unified":               "0::/UNIT\n",
		"legacy":                "1:name=systemd:/UNIT\n0::/\n",
		"an unused hierarchy":   "9:name=systemd:/\n1:cpu:/\n0::/UNIT\n",
		"no cgroup's namespace": "9:name=systemd:/other\n0::/lxc.payload.web/UNIT\n",
	} {
		root := t.TempDir()
		for pid, cgroup := range map[string]string{"1": "init.scope", "70": "system.slice/nginx.service"} {
			dir := filepath.Join(root, "proc", pid)
			if err := os.MkdirAll(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			for file, text := range map[string]string{"cgroup": strings.ReplaceAll(layout, "UNIT", cgroup), "stat": pid + " (p) S" + strings.Repeat(" 1", 49)} {
				if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}
		all, err := Processes(root)
		if found := all["nginx.service"]; err != nil || len(found) != 1 || found[0].PID != 70 {
			t.Errorf("%s: got %v, %v; want nginx.service with process 70", name, all, err)
		}
	}
}
