package usage

import (
	"fmt"
	"os"
	"reflect"
	"testing"
	"testing/fstest"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func files(texts map[string]string) fstest.MapFS {
	root := fstest.MapFS{}
	for name, text := range texts {
		root[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return root
}

func stat(started int) string {
	return fmt.Sprintf("7 (a) b) S 1 7 7 0 -1 4194560 1 0 0 0 3 4 0 0 20 0 1 0 %d 1000 200\n", started)
}

func stall(total int) string {
	return fmt.Sprintf("some avg10=0.00 avg60=0.00 avg300=0.00 total=%d\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=1\n", total)
}

func TestReadsTheHostAndItsServices(t *testing.T) {
	const (
		system = "sys/fs/cgroup/system.slice/"
		db     = system + "system-postgresql.slice/postgresql@15-main.service/"
		app    = "sys/fs/cgroup/user.slice/user-1000.slice/user@1000.service/app.slice/app.service/"
	)
	got := Read(files(map[string]string{
		"proc/sys/kernel/random/boot_id": "b1\n",
		"proc/stat":                      "cpu  900 900 100 900 900 20 3 900 0 0\ncpu0 1 1 1 1 1 1 1 1 0 0\n",
		"proc/meminfo":                   "Slab:  9 kB\nSUnreclaim:        2 kB\n",
		"proc/net/snmp":                  "Ip: OutSegs\nIp: 1\nTcp: MaxConn OutSegs RetransSegs\nTcp: -1 500 7\nUdp: X\nUdp: 1\n",
		"proc/7/stat":                    stat(300), "proc/8/stat": stat(200), "proc/8/statm": "100 30 10 1 0 5 0\n",
		system + "cpu.stat": "usage_usec 1\n",
		db + "cpu.stat":     "usage_usec 5000000\nuser_usec 1\n", db + "cgroup.procs": "7\n8\n9\n", db + "memory.stat": "anon 4096\nfile 999999\nanon_thp 0\n",
		db + "cpu.pressure": stall(1), db + "memory.pressure": stall(2), db + "io.pressure": stall(3),
		app + "cpu.stat": "usage_usec 1000\n", app + "cgroup.procs": "8\n",
		system + "stopped.service/cpu.stat":      "usage_usec 1\n",
		system + "afloat-agent.service/cpu.stat": "usage_usec 1\n", system + "afloat-agent.service/cgroup.procs": "7\n",
		system + "a b.service/cpu.stat": "usage_usec 1\n", system + "a b.service/cgroup.procs": "7\n",
	}), time.Hour)
	want := &wire.Usage{Boot: "b1", Uptime: time.Hour, Kernel: wire.Counters{CPU: 1230 * time.Millisecond, Memory: 2048}, Segments: 500, Retransmitted: 7,
		Units: map[string]wire.Counters{
			"postgresql@15-main.service":    {Started: 2 * time.Second, CPU: 5 * time.Second, Memory: 4096, Pressure: &wire.Pressure{CPU: 1000, Memory: 2000, IO: 3000}},
			"user@1000.service/app.service": {Started: 2 * time.Second, CPU: time.Millisecond, Memory: 20 * uint64(os.Getpagesize())},
		}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestFindsEachKindOfHierarchy(t *testing.T) {
	for _, c := range []struct{ own, root, file, text string }{
		{"0::/system.slice/afloat-agent.service\n", "sys/fs/cgroup/unified", "cpu.stat", "usage_usec 2000\n"},
		{"0::/machine.slice/web.scope/payload/system.slice/afloat-agent.service\n", "sys/fs/cgroup/machine.slice/web.scope/payload", "cpu.stat", "usage_usec 2000\n"},
		{"3:cpu,cpuacct:/\n1:name=systemd:/system.slice/afloat-agent.service\n", "sys/fs/cgroup/cpuacct", "cpuacct.usage", "2000000\n"},
	} {
		slice := c.root + "/system.slice/"
		got := Read(files(map[string]string{"proc/self/cgroup": c.own, "proc/7/stat": stat(1),
			slice + c.file: c.text, slice + "a.service/" + c.file: c.text, slice + "a.service/cgroup.procs": "7\n"}), time.Hour)
		if got.Units["a.service"].CPU != 2*time.Millisecond {
			t.Errorf("%s: read %+v", c.root, got.Units)
		}
	}
}

func TestKeepsTheBusiestServices(t *testing.T) {
	texts := map[string]string{"proc/7/stat": stat(1), "sys/fs/cgroup/system.slice/cpu.stat": ""}
	for i := range wire.MaxUsageUnits + 1 {
		group := fmt.Sprintf("sys/fs/cgroup/system.slice/s%d.service/", i)
		texts[group+"cpu.stat"], texts[group+"cgroup.procs"] = fmt.Sprintf("usage_usec %d\n", i), "7\n"
	}
	got := Read(files(texts), time.Hour)
	if _, kept := got.Units["s0.service"]; kept || len(got.Units) != wire.MaxUsageUnits || got.Validate() != nil {
		t.Errorf("read %d units, with the idlest: %v; %v", len(got.Units), kept, got.Validate())
	}
}
