package crash

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// remains is a machine after a crash. Its agent last wrote its journal at up.
type remains struct {
	*testing.T
	Machine
}

var up = time.Unix(1_800_000_000, 500_000_000)

func newRemains(t *testing.T) remains { return remains{t, Machine{Root: t.TempDir()}} }

// write adds a file that was written some time after up.
func (r remains) write(path, text string, after time.Duration) {
	r.Helper()
	path = r.path(path)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o600), os.Chtimes(path, up.Add(after), up.Add(after))); err != nil {
		r.Fatal(err)
	}
}

func (r remains) left() Fault {
	r.Helper()
	f, err := r.Left(up)
	if f == nil {
		r.Fatalf("no crash found: %v", err)
	}
	return *f
}

// shows checks that the crash is the first fault of a log, in the live patch's fixed_show.
func (r remains) shows(log string) {
	r.Helper()
	got, want := r.left(), parse(log)[0].Signature
	if got.Kind != wire.CrashPanic || got.Signature != want || !strings.Contains(got.Text, wire.InPatch+"fixed_show)") {
		r.Errorf("got %s %q: %.200q, want a panic %s in fixed_show", got.Kind, got.Signature, got.Text, want)
	}
}

// cut returns the parts of a dump as the kernel makes them: whole lines, the newest first.
func cut(header, log string, size int) []string {
	var parts []string
	lines := slices.Collect(strings.Lines(log))
	for len(lines) > 0 {
		text := ""
		for len(lines) > 0 && (text == "" || len(text)+len(lines[len(lines)-1]) <= size) {
			text, lines = lines[len(lines)-1]+text, lines[:len(lines)-1]
		}
		parts = append(parts, fmt.Sprintf("%s Part%d\n%s", header, len(parts)+1, text))
	}
	return parts
}

func efiName(part, dump int) string { return fmt.Sprintf("dmesg-efi-1800000060%02d%03d", part+1, dump) }

func (r remains) store(dir string, dump int, parts []string, after time.Duration) {
	for i, text := range parts {
		if text != "" {
			r.write(dir+"/"+efiName(i, dump), text, after)
		}
	}
}

func joined(parts []string) string {
	var b strings.Builder
	for i, text := range slices.Backward(parts) {
		b.WriteString(efiName(i, 1) + ":\n" + text)
	}
	return b.String()
}

const (
	live    = "/sys/fs/pstore"
	archive = "/var/lib/systemd/pstore/1800000060/001"
)

func TestPstoreParts(t *testing.T) {
	log := fixture(t, "oops-in-patch.log")
	oops := log[:strings.Index(log, "<4>[ 5000.001079]")]
	parts := cut("Panic#1", log, 1000)
	for name, leave := range map[string]func(remains){
		"EFI":            func(r remains) { r.store(live, 1, parts, time.Minute) },
		"over ten parts": func(r remains) { r.store(live, 1, cut("Panic#1", log, 200), time.Minute) },
		"in the second of the agent's last record": func(r remains) { r.store(live, 1, parts, -500*time.Millisecond) },
		"oops, then panic": func(r remains) {
			r.store(live, 1, cut("Oops#1", oops, 1000), time.Minute)
			r.store(live, 2, cut("Panic#2", log, 1000), time.Minute)
		},
		"the store was full during the panic": func(r remains) {
			r.store(live, 1, cut("Oops#1", oops, 1000), time.Minute)
			r.store(live, 2, cut("Panic#2", log, 1000)[:1], time.Minute)
		},
		"beside an earlier boot's": func(r remains) {
			r.store(live, 7, cut("Panic#7", strings.ReplaceAll(log, "fixed_show", "other"), 1000), -time.Hour)
			r.store(live, 1, parts, time.Minute)
		},
		"archived": func(r remains) {
			r.store(archive, 1, parts, time.Minute)
			r.write(archive+"/dmesg.txt", joined(parts), 10*time.Minute)
		},
		"archived in two directories": func(r remains) {
			r.store(archive, 1, parts[:2], time.Minute)
			r.store("/var/lib/systemd/pstore/1800000061/001", 1, append([]string{"", ""}, parts[2:]...), time.Minute+time.Second)
		},
		"archived and not removed": func(r remains) {
			r.store(live, 1, parts, time.Minute)
			r.store(archive, 1, parts, time.Minute)
		},
		"only the joined log": func(r remains) { r.write(archive+"/dmesg.txt", joined(parts), time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRemains(t)
			leave(r)
			r.shows(log)
		})
	}
}

// Every oops would have the signature of "Fatal exception", and two hosts with it would hold a rollout.
func TestPanicWithoutItsCauseHasNoSignature(t *testing.T) {
	parts := cut("Panic#1", fixture(t, "oops-in-patch.log"), 1000)
	parts[2] = ""
	r := newRemains(t)
	r.store(live, 1, parts, time.Minute)
	if f := r.left(); f.Kind != wire.CrashPanic || f.Signature != "" || !strings.Contains(f.Text, "Fatal exception") {
		t.Errorf("got %+v", f)
	}
}

func TestOldCrashThatSystemdJoinsAgain(t *testing.T) {
	parts := cut("Panic#1", fixture(t, "oops-in-patch.log"), 1000)
	r := newRemains(t)
	r.store(archive, 1, parts, -time.Hour)
	r.write(archive+"/dmesg.txt", joined(parts), time.Minute)
	if f, err := r.Left(up); f != nil || err != nil {
		t.Errorf("got %+v, %v", f, err)
	}
}

func withoutLevels(log string) string {
	return regexp.MustCompile(`(?m)^<\d>`).ReplaceAllString(log, "")
}

func TestKdumpLogs(t *testing.T) {
	log := fixture(t, "oops-in-patch-kdump.log")
	for name, files := range map[string][]string{ // in the order of writing
		"Debian":      {"dmesg.202701150800", "dump.202701150800"},
		"RHEL":        {"vmcore-dmesg.txt", "vmcore", "kexec-dmesg.log"},
		"SUSE":        {"dmesg.txt", "vmcore", "README.txt"},
		"a full disk": {"vmcore-dmesg-incomplete.txt", "vmcore-incomplete"},
	} {
		for _, text := range []string{log, withoutLevels(log)} {
			t.Run(name, func(t *testing.T) {
				r := newRemains(t)
				r.write(live+"/dmesg-ramoops-0", "Oops#1 Part1\n"+nullDeref, time.Minute) // the kernel survived this one
				r.write("/var/crash/new/"+files[0], text, time.Hour)
				for i, file := range files[1:] {
					r.write("/var/crash/new/"+file, "x", time.Hour+time.Duration(i+1)*time.Minute)
				}
				r.shows(log)
			})
		}
	}
	r := newRemains(t)
	r.write("/var/crash/old/dmesg.1", log, time.Minute)
	r.write("/var/crash/new/dump.2", "x", time.Hour)
	if f := r.left(); f.Signature != "" {
		t.Errorf("a dump without a log got another dump's: %+v", f)
	}
}

func TestWhatAKdumpLogEndsWith(t *testing.T) {
	lockup, oops := withoutLevels(fixture(t, "soft-lockup-a.log")), withoutLevels(fixture(t, "oops-in-patch-kdump.log"))
	var chatter strings.Builder
	for second := 1; second <= 30; second++ {
		fmt.Fprintf(&chatter, "[ %d.000000] eth0: link is up\n", 5000+second)
	}
	for _, tc := range []struct{ name, log, want string }{
		{"a lockup, the other CPUs' traces, a panic", lockup + "[ 5004.0] " + panicked + ": softlockup: hung tasks\n", "watchdog: BUG: soft lockup"},
		{"a lockup that was survived", lockup + chatter.String() + "[ 5030.1] " + panicked + ": sysrq triggered crash\n", panicked + ": sysrq"},
		{"a program named like a fault", "[ 4999.9] BUG: x[77]: segfault at 0 ip 00 sp 00 error 4\n" + oops, "BUG: kernel NULL"},
		{"a message of several lines", oops + "second line\n", "BUG: kernel NULL"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newRemains(t)
			r.write("/var/crash/1/dmesg.1", tc.log, time.Minute)
			if f := r.left(); !strings.HasPrefix(f.Text, tc.want) {
				t.Errorf("got %.100q, want %q", f.Text, tc.want)
			}
		})
	}
}
