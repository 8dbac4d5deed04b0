package probe

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestPending(t *testing.T) {
	h := &Host{Root: t.TempDir()}
	const running = "6.1.0-55-amd64"
	for _, path := range []string{"boot/vmlinuz-" + running, "lib/modules/" + running + "/modules.dep", "proc/1/cgroup"} {
		write(t, filepath.Join(h.Root, path), "", 0o644)
	}
	if p, err := h.Pending(t.Context(), running); err != nil || p.Kernel != "" || p.Reboot != nil || p.Restart != nil {
		t.Errorf("of a host that is up to date: %+v, %v", p, err)
	}

	write(t, filepath.Join(h.Root, "boot/vmlinuz-6.1.0-56-amd64"), "", 0o644)
	write(t, filepath.Join(h.Root, "lib/modules/6.1.0-56-amd64/modules.dep"), "", 0o644)
	write(t, filepath.Join(h.Root, "run/reboot-required"), "*** System restart required ***\n", 0o644)
	if p, err := h.Pending(t.Context(), running); err != nil || p.Kernel != "6.1.0-56-amd64" || !slices.Equal(p.Reboot, []string{"an unknown package"}) {
		t.Errorf("by the mark alone: %+v, %v", p, err)
	}
	write(t, filepath.Join(h.Root, "run/reboot-required.pkgs"), "libc6\nlibc6\ndbus\n"+strings.Repeat("x", 200)+"\n", 0o644)
	write(t, filepath.Join(h.Root, "usr/sbin/needrestart"), "", 0o755)
	write(t, filepath.Join(h.Root, "usr/bin/needs-restarting"), "", 0o755)
	h.Run = func(_ context.Context, name string, _ ...string) (string, error) {
		if strings.HasSuffix(name, "needrestart") {
			return "NEEDRESTART-VER: 3.6\nNEEDRESTART-KCUR: 6.1.0-55-amd64\nNEEDRESTART-KEXP: 6.1.0-56-amd64\nNEEDRESTART-KSTA: 3\n", nil
		}
		return "Core libraries or services have been updated since boot-up:\n  * glibc\n  * systemd\n\nReboot is required to fully utilize these updates.\n", errors.New("exit status 1")
	}
	p, err := h.Pending(t.Context(), running)
	if want := []string{"libc6", "dbus", strings.Repeat("x", wire.MaxPendingName), "kernel 6.1.0-56-amd64", "glibc", "systemd"}; err != nil || !slices.Equal(p.Reboot, want) {
		t.Errorf("reboot for %q, %v", p.Reboot, err)
	}
	h.Run = func(context.Context, string, ...string) (string, error) { return "", errors.New("broken") }
	if p, _ := h.Pending(t.Context(), running); !slices.Contains(p.Reboot, "kernel 6.1.0-56-amd64") {
		t.Errorf("needrestart was asked again, although nothing has changed: %+v", p)
	}
	write(t, filepath.Join(h.Root, "var/lib/dpkg/status"), "changed", 0o644)
	if p, err := h.Pending(t.Context(), running); err == nil || len(p.Reboot) != 3 {
		t.Errorf("with tools that fail: %+v, %v", p, err)
	}
}

func TestStale(t *testing.T) {
	h := &Host{Root: t.TempDir()}
	for pid, p := range map[string]struct{ group, maps string }{
		"10": {"0::/system.slice/web.service\n", "7f00-7f10 r-xp 00000000 fe:01 123 /usr/lib/x86_64-linux-gnu/libssl.so.3 (deleted)\n"},
		"11": {"0::/system.slice/web.service\n", ""},
		"12": {"0::/system.slice/new.service\n", "7f00-7f10 r-xp 00000000 fe:01 123 /usr/lib/x86_64-linux-gnu/libssl.so.3\n"},
		"13": {"0::/system.slice/data.service\n", "7f00-7f10 r--p 00000000 fe:01 123 /usr/lib/locale/locale-archive (deleted)\n7f10-7f20 rwxs 00000000 00:01 9 /memfd:jit (deleted)\n"},
		"14": {"0::/user.slice/user-0.slice/session-1.scope\n", "7f00-7f10 r-xp 00000000 fe:01 123 /usr/bin/bash (deleted)\n"},
		"15": {"0::/system.slice/docker-1234.scope/system.slice/web2.service\n", "7f00-7f10 r-xp 00000000 fe:01 123 /usr/bin/nginx (deleted)\n"},
		"16": {"2:cpu:/\n1:name=systemd:/system.slice/system-getty.slice/getty@tty1.service\n", "5500-5510 r-xp 00000000 fe:01 123 /usr/sbin/agetty (deleted)\n"},
	} {
		write(t, filepath.Join(h.Root, "proc", pid, "cgroup"), p.group, 0o644)
		write(t, filepath.Join(h.Root, "proc", pid, "maps"), p.maps, 0o644)
	}
	got, err := h.Stale()
	if want := []Stale{{"getty@tty1.service", "/usr/sbin/agetty"}, {"web.service", "/usr/lib/x86_64-linux-gnu/libssl.so.3"}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestBootTook(t *testing.T) {
	for answer, want := range map[string]time.Duration{
		"FirmwareTimestampMonotonic=12000000\nFinishTimestampMonotonic=30500000\n": 42500 * time.Millisecond,
		"FirmwareTimestampMonotonic=0\nFinishTimestampMonotonic=30000000\n":        30 * time.Second,
		"FirmwareTimestampMonotonic=12000000\nFinishTimestampMonotonic=0\n":        0,
	} {
		h := &Host{Ask: said(map[string]string{"systemctl show": answer})}
		if got, err := h.BootTook(t.Context()); got != want || err != nil {
			t.Errorf("%q: %s, %v", answer, got, err)
		}
	}
}

func TestBootOfAContainerStartsWithItsInit(t *testing.T) {
	h := &Host{Root: t.TempDir(), Ask: said(map[string]string{"systemctl show": "UserspaceTimestampMonotonic=900000000\nFinishTimestampMonotonic=902000000\n"})}
	for _, want := range []time.Duration{902 * time.Second, 2 * time.Second} {
		if got, err := h.BootTook(t.Context()); got != want || err != nil {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
		if err := os.WriteFile(filepath.Join(h.Root, ".dockerenv"), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
