package probe

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestBattery(t *testing.T) {
	config := t.TempDir()
	script := func(name, text string) {
		t.Helper()
		path := filepath.Join(config, probes, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	script("shop", "echo fine")
	before := Battery(t.Context(), config, false)
	for _, r := range before {
		t.Logf("%s: %q in %d ms", r.Name, r.Failed, r.MS)
		needsRoot := os.Getuid() != 0 && strings.HasPrefix(r.Name, "write to ") && strings.Contains(r.Failed, unix.EACCES.Error())
		if r.Failed != "" && !needsRoot && !strings.Contains(r.Name, "32-bit") && !strings.Contains(r.Name, "namespaces") {
			t.Errorf("%s fails: %s", r.Name, r.Failed)
		}
	}
	if err := os.WriteFile(filepath.Join(config, probes, "README"), nil, 0o644); err != nil { // it silences no other
		t.Fatal(err)
	}
	script("shop", "echo nobody can pay; exit 1")
	script("new", "exit 1") // it says nothing about what came between
	if got, want := Broken(before, Battery(t.Context(), config, false)), []string{"probes.d/shop: exit status 1: nobody can pay"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestFullHostBlamesNobody: a disk may fill up at any time.
func TestFullHostBlamesNobody(t *testing.T) {
	fails := func(no error) single {
		return single{"write to ext4", func(context.Context) error { return &os.PathError{Op: "write", Path: "/x", Err: no} }}
	}
	broken := fails(unix.EIO)
	before := []Result{{Name: broken.name}}
	for _, no := range []error{unix.ENOSPC, unix.EADDRINUSE} { // any user can use up the ports, too
		if got := Broken(before, []Result{fails(no).run(t.Context())}); len(got) != 0 {
			t.Errorf("%s is held against the live patch: %q", no, got)
		}
	}
	if got := Broken(before, []Result{broken.run(t.Context())}); len(got) != 1 {
		t.Errorf("a disk that fails is not: %q", got)
	}
}

// TestSlower: a live patch slows every try, a busy host only some.
func TestSlower(t *testing.T) {
	was := func(ms, least int64) []Result {
		return []Result{{Name: "write to ext4", MS: ms, Least: least}, {Name: "probes.d/shop", MS: ms, Least: least}}
	}
	pressed := was(25, 23)
	pressed[0].Pressure = 60
	for _, tc := range []struct {
		name          string
		before, after []Result
		want          []string
	}{
		{"20 ms more", was(3, 2), was(25, 23), []string{"write to ext4 now takes at least 23 ms (before: 3 ms)"}},
		{"20 ms more, while programs wait for the disk", was(3, 2), pressed, nil},
		{"one try was as fast as before", was(3, 2), was(40, 4), nil},
		{"a slow disk is a little slower", was(20, 10), was(40, 30), nil},
		{"it was not there before", nil, was(40, 40), nil},
		{"it fails: that is said elsewhere", was(3, 2), []Result{{Name: "write to ext4", MS: 100, Least: 100, Failed: "no space"}}, nil},
	} {
		if got := Slower(tc.before, tc.after); !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

func TestMounted(t *testing.T) {
	got := mounted(`22 1 253:0 / / rw,relatime shared:1 - ext4 /dev/vda1 rw
23 22 253:1 / /usr rw,relatime shared:1 - ext4 /dev/vda2 rw
24 22 0:5 / /proc rw - proc proc rw
25 22 0:6 / /dev ro - tmpfs tmpfs rw
26 22 0:7 / /nowhere\040at\040all rw - xfs /dev/sda rw
27 22 0:8 / /etc/hostname rw - tmpfs tmpfs rw
28 22
`)
	if len(got) != 1 || got["ext4"] != "/" {
		t.Errorf("got %v", got)
	}
}
