package boot

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func record(kind uint16, user string, pid byte, at int64) []byte {
	r := make([]byte, utmpAmd64.size)
	binary.LittleEndian.PutUint16(r, kind)
	r[utmpPID] = pid
	copy(r[utmpUser:], user)
	binary.LittleEndian.PutUint32(r[utmpAmd64.time:], uint32(at))
	return r
}

// When systemd stops the agent, it also signals the processes that the agent starts at that moment.
func TestGoingOutlastsAKilledSystemctl(t *testing.T) {
	dir := t.TempDir()
	script := `#!/bin/sh
[ -e "$0.$1" ] || { : >"$0.$1"; kill -TERM $$; }
case $1 in is-system-running) echo stopping; exit 1 ;; list-jobs) echo 7 reboot.target start waiting ;; esac
`
	if err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	if got := (Machine{}).Going(t.Context()); got != wire.GoingReboot {
		t.Errorf("got %q, want %q", got, wire.GoingReboot)
	}
}

func TestShutDown(t *testing.T) {
	const up = 1000
	boot := func(at int64) []byte { return record(utmpBoot, "reboot", 0, at) }
	down := func(at int64) []byte { return record(utmpRunLvl, "shutdown", 0, at) }
	login := func(at int64) []byte { return record(7, "shutdown", 0, at) }
	for _, tc := range []struct {
		name    string
		records [][]byte
		want    bool
	}{
		{"reboot", [][]byte{boot(900), login(1100), down(1200), boot(1210)}, true},
		{"power cut", [][]byte{down(880), boot(900), login(1100), boot(1210)}, false},
		{"power cut, then a reboot", [][]byte{boot(900), boot(1210), down(1300), boot(1310)}, false},
		{"reboot, then a power cut", [][]byte{boot(900), down(1200), boot(1210), boot(1300)}, true},
		{"nobody writes it any more", [][]byte{boot(100), down(200), boot(210)}, false},
		{"sysvinit", [][]byte{boot(900), record(utmpRunLvl, "runlevel", '2', 1001), record(utmpRunLvl, "runlevel", '6', 1200), boot(1210)}, true},
		{"a user of that name", [][]byte{boot(900), login(1100)}, false},
		{"empty", nil, false},
	} {
		var all []byte
		for _, r := range tc.records {
			all = append(all, r...)
		}
		if got := utmpAmd64.shutDown(all, time.Unix(up, 0)); got != tc.want {
			t.Errorf("%s: got %v", tc.name, got)
		}
		path := filepath.Join(t.TempDir(), "wtmp")
		if err := os.WriteFile(path, append(all, "torn"...), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := utmpAmd64.orderedBy(path, time.Unix(up, 0)); (got != "") != tc.want || err != nil {
			t.Errorf("%s: from a file: %q, %v", tc.name, got, err)
		}
	}
	if got, err := utmpAmd64.orderedBy(filepath.Join(t.TempDir(), "none"), time.Unix(up, 0)); got != "" || err != nil {
		t.Errorf("without wtmp: %q, %v", got, err)
	}
}

// TestShutDownOfARealMachine reads what systemd 252 wrote for a boot and its end.
func TestShutDownOfARealMachine(t *testing.T) {
	const booted = 1797501093
	for up, want := range map[int64]bool{booted + 1: true, booted + 3600: false} {
		if got, err := utmpAmd64.orderedBy("testdata/wtmp-systemd-252", time.Unix(up, 0)); (got != "") != want || err != nil {
			t.Errorf("up at %d: %q, %v", up, got, err)
		}
	}
}

func FuzzShutDown(f *testing.F) {
	f.Add(record(utmpRunLvl, "shutdown", 0, 5), int64(1))
	f.Fuzz(func(_ *testing.T, records []byte, up int64) { utmpAmd64.shutDown(records, time.Unix(up, 0)) })
}

func TestGoingBy(t *testing.T) {
	for jobs, want := range map[string]wire.Going{
		// What systemd 252 lists while it stops the agent.
		"32 afloat-agent.service   stop  running\n34 sysinit.target         stop  waiting\n19 reboot.target          start waiting\n" +
			"20 systemd-reboot.service start waiting\n25 shutdown.target        start waiting\n23 final.target           start waiting\n": wire.GoingReboot,
		"2041 poweroff.target start waiting\n":                                   wire.GoingOff,
		"2041 halt.target start waiting\n":                                       wire.GoingOff,
		"2041 kexec.target start waiting\n":                                      wire.GoingReboot,
		"7 poweroff.target stop waiting\n2042 shutdown.target start waiting\n\n": wire.GoingDown,
		"": wire.GoingDown,
	} {
		if got := goingBy(jobs); got != want {
			t.Errorf("%q: going %q, want %q", jobs, got, want)
		}
	}
}

// The file has a boot, its shutdown 285 seconds later, and the next boot.
func TestShutDownOfARealArm64Machine(t *testing.T) {
	const booted, path = 1798291312, "testdata/wtmp-systemd-252-arm64"
	for up, want := range map[int64]bool{booted + 60: true, booted + 400: false} {
		if got, err := utmpArm64.orderedBy(path, time.Unix(up, 0)); (got != "") != want || err != nil {
			t.Errorf("up at %d: %q, %v", up, got, err)
		}
	}
	if got, err := utmpAmd64.orderedBy(path, time.Unix(booted+60, 0)); got != "" || err != nil {
		t.Errorf("the layout of x86-64 must not find the shutdown: %q, %v", got, err)
	}
}
