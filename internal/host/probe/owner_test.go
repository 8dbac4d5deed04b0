package probe

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

func write(t *testing.T, path, text string, mode os.FileMode) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
}

func TestOwnersPrograms(t *testing.T) {
	dir := t.TempDir()
	for name, script := range map[string]string{
		"10-fine": "#!/bin/sh\ntrue", "20-web": "#!/bin/sh\necho port 80 does not answer >&2; exit 3", "30-broken": "#!/no/such/shell", ".hidden": "#!/bin/sh\nfalse", "old~": "#!/bin/sh\nfalse",
	} {
		write(t, filepath.Join(dir, "checks.d", name), script, 0o755)
	}
	h := &Host{Run: boot.Here}
	got := h.Checks(t.Context(), dir)
	if len(got) != 2 || got[0] != "check 20-web: port 80 does not answer" || !strings.HasPrefix(got[1], "check 30-broken: ") {
		t.Errorf("checks say %q", got)
	}
	if got := h.Checks(t.Context(), t.TempDir()); got != nil {
		t.Errorf("without checks: %q", got)
	}
}

// TestProgramsThatWouldNotRun: a veto or a check that nobody hears is none that agrees. A
// check is missed before the host is disrupted.
func TestProgramsThatWouldNotRun(t *testing.T) {
	for _, folder := range []string{vetoes, checks} {
		dir := t.TempDir()
		write(t, filepath.Join(dir, folder, "10-say"), "#!/bin/sh\n", 0o644)
		h := &Host{Root: dir, Run: boot.Here, Ask: said(map[string]string{"systemctl show": "Id=systemd-logind.service\nActiveState=inactive\n"})}
		if got := h.Objections(t.Context(), dir); len(got) != 1 || !strings.Contains(got[0], "10-say is not an executable file") {
			t.Errorf("%s: objections %q", folder, got)
		}
		if got := h.Checks(t.Context(), dir); (len(got) == 1) != (folder == checks) {
			t.Errorf("%s: checks say %q", folder, got)
		}
	}
}

func TestWhoInstallsPackages(t *testing.T) {
	h := &Host{Root: t.TempDir()}
	if got, err := h.packagers(t.Context()); len(got) > 0 || err != nil {
		t.Errorf("without dpkg: %v, %v", got, err)
	}
	path := filepath.Join(h.Root, "var/lib/dpkg/lock-frontend")
	write(t, path, "", 0o640)
	if got, err := h.packagers(t.Context()); len(got) > 0 || err != nil {
		t.Errorf("unlocked: %v, %v", got, err)
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	// A lock of this kind is no obstacle to the process that has it, so one of an open
	// file stands in for that of dpkg.
	if err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}); err != nil {
		t.Fatal(err)
	}
	if got, err := h.packagers(t.Context()); len(got) != 1 || err != nil {
		t.Errorf("locked: %v, %v", got, err)
	}
}

func TestRoutes(t *testing.T) {
	h := &Host{Root: t.TempDir()}
	write(t, filepath.Join(h.Root, "proc/net/route"), `Iface	Destination	Gateway 	Flags	RefCnt	Use	Metric	Mask		MTU	Window	IRTT
eth0	00000000	0202000A	0003	0	0	1024	00000000	0	0	0
eth0	0002000A	00000000	0001	0	0	0	00FFFFFF	0	0	0
`, 0o644)
	write(t, filepath.Join(h.Root, "proc/net/ipv6_route"), `00000000000000000000000000000000 00 00000000000000000000000000000000 00 fe800000000000000000000000000002 00000400 00000001 00000000 00450003     eth1
00000000000000000000000000000000 00 00000000000000000000000000000000 00 00000000000000000000000000000000 ffffffff 00000001 00000000 00200200       lo
`, 0o644)
	got, err := h.routes()
	if want := []string{"default route over eth0", "default IPv6 route over eth1"}; !slices.Equal(got, want) || err != nil {
		t.Errorf("routes %q, %v", got, err)
	}
}

func TestWorseThanBefore(t *testing.T) {
	before := State{Failed: []string{"old.service"}, Mounts: []string{"/", "/srv"}, Routes: []string{"default route over eth0"}}
	now := State{Failed: []string{"old.service", "web.service"}, Mounts: []string{"/", "/new"}}
	got := verdict.Describe(now.Since(before))
	if want := "unit web.service has failed; /srv is no longer mounted; the default route over eth0 is missing"; got != want {
		t.Errorf("got %s", got)
	}
	if got := before.Since(before); got != nil {
		t.Errorf("the same is worse: %v", got)
	}
}
