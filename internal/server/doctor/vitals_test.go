package doctor

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
)

func TestDisk(t *testing.T) {
	dir := t.TempDir()
	v := NewDisk(dir).Look(t.Context())
	if v.Failure != "" || v.SyncS <= 0 || v.WorstS < v.SyncS || v.Free == 0 || v.Free > v.Size || v.FreeFiles == 0 {
		t.Errorf("%+v", v)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("it has left %v (%v)", left, err)
	}
	if v := NewDisk(filepath.Join(dir, "none")).Look(t.Context()); !strings.Contains(v.Failure, "no such file") {
		t.Errorf("a folder that is not there: %+v", v)
	}
}

// TestDiskThatHangs: whoever asks while another look has not come back is told so.
func TestDiskThatHangs(t *testing.T) {
	d := NewDisk(t.TempDir())
	d.one <- struct{}{}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if v := d.Look(ctx); v.Failure == "" {
		t.Errorf("%+v", v)
	}
}

func TestMemory(t *testing.T) {
	files := map[string]string{
		"proc/meminfo":     "MemTotal:       4000 kB\nMemFree:        10 kB\nMemAvailable:   3000 kB\n",
		"proc/self/status": "Name:\tafloat\nVmRSS:\t     100 kB\n",
	}
	limited := map[string]string{
		"proc/self/cgroup":                            "0::/afloat.service\n",
		"sys/fs/cgroup/afloat.service/memory.max":     "1024000\n",
		"sys/fs/cgroup/afloat.service/memory.current": "824000\n",
		"sys/fs/cgroup/afloat.service/memory.stat":    "anon 100000\ninactive_file 300000\nactive_file 400000\n",
	}
	dir := t.TempDir()
	for _, step := range []struct {
		files map[string]string
		want  api.Memory
	}{
		{files, api.Memory{Used: 102400, Left: 3072000, All: 4096000}},
		{limited, api.Memory{Used: 102400, Left: 900000, All: 1024000}},
		{map[string]string{"sys/fs/cgroup/afloat.service/memory.max": "max\n"}, api.Memory{Used: 102400, Left: 3072000, All: 4096000}},
	} {
		for name, text := range step.files {
			path := filepath.Join(dir, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := Memory(dir); err != nil || got != step.want {
			t.Errorf("%+v (%v), want %+v", got, err, step.want)
		}
	}
}
