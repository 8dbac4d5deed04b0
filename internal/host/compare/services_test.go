package compare

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/host/unit"
)

// fakeUnits is a host on which this process is the one of shop.service. Its sockets are real.
type fakeUnits struct {
	Host
	running, shown string
}

func newFakeUnits(t *testing.T) *fakeUnits {
	t.Helper()
	f := &fakeUnits{Host: Host{Root: t.TempDir()}, running: "shop.service", shown: "ActiveState=active\nUnitFileState=enabled"}
	process := filepath.Join(f.Root, "proc/7")
	for _, err := range []error{
		os.MkdirAll(process, 0o755), os.WriteFile(filepath.Join(process, "cgroup"), []byte("0::/system.slice/shop.service\n"), 0o644),
		os.Symlink("/proc/self/fd", filepath.Join(process, "fd")), os.Symlink("/proc/self/net", filepath.Join(f.Root, "proc/net")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	f.Ask = func(_ context.Context, _ string, args ...string) (string, error) {
		if args[0] == "list-units" {
			return f.running, nil
		}
		return "Id=shop.service\nLoadState=loaded\nMainPID=7\n" + f.shown, nil
	}
	return f
}

func (f *fakeUnits) lostAfter(t *testing.T, change func()) string {
	t.Helper()
	before, err := f.services(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	change()
	lost, err := f.missingServices(t.Context(), before)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Trim(fmt.Sprint(lost), "[]")
}

func TestStoppedServices(t *testing.T) {
	for shown, want := range map[string]string{
		"ActiveState=inactive":                          "unit shop.service is no longer running",
		"ActiveState=inactive\nTriggeredBy=shop.socket": "",
		"ActiveState=inactive\nLoadState=not-found":     "",
	} {
		f := newFakeUnits(t)
		if got := f.lostAfter(t, func() { f.running, f.shown = "", shown }); got != want {
			t.Errorf("%q: got %q", shown, got)
		}
	}
}

func TestRealListeners(t *testing.T) {
	if !inNamespace(t) {
		return
	}
	shell(t, "ip link set lo up")
	for _, c := range []struct{ before, after, want string }{
		{":9000", "", "unit shop.service no longer listens on tcp:9000"},
		{":9000", ":9001", "unit shop.service no longer listens on tcp:9000"},
		{"0.0.0.0:9000", "127.0.0.1:9000", "unit shop.service no longer listens on tcp:9000"},
		{":50051", "", "unit shop.service no longer listens on tcp:50051"},
		{"127.0.0.1:9000", ":9000", ""},
		{"127.0.0.1:9000", "[::1]:9000", ""},
		{":0", ":0", ""},
		{"127.0.0.1:839", "127.0.0.1:972", ""},
	} {
		listen := func(address string) net.Listener {
			l, err := net.Listen("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			return l
		}
		l := listen(c.before)
		got := newFakeUnits(t).lostAfter(t, func() {
			if _ = l.Close(); c.after != "" {
				l = listen(c.after)
			}
		})
		if _ = l.Close(); got != c.want {
			t.Errorf("from %s to %q: got %q", c.before, c.after, got)
		}
	}
}

func TestAnOldPortReplacesNoneOnATunedHost(t *testing.T) {
	tuned := sockets{low: 1024, high: 65535}
	if tuned.replaces("tcp:9090", "tcp:8080", false) {
		t.Error("a port that was open before hides the loss of another")
	}
	if !tuned.replaces("udp:5311", "udp:20417", true) {
		t.Error("a port that the kernel has chosen anew counts as lost")
	}
}

func TestTheYoungChildOfAWrapper(t *testing.T) {
	if !inNamespace(t) {
		return
	}
	shell(t, "ip link set lo up")
	l, err := net.Listen("tcp", ":9000")
	var boot unix.Timespec
	if err = errors.Join(err, unix.ClockGettime(unix.CLOCK_BOOTTIME, &boot)); err != nil {
		t.Fatal(err)
	}
	f := newFakeUnits(t)
	wrapper, child := filepath.Join(f.Root, "proc/7"), filepath.Join(f.Root, "proc/8")
	started := time.Duration(boot.Nano()) - unit.Startup + 300*time.Millisecond
	err = errors.Join(os.Rename(wrapper, child), os.Mkdir(wrapper, 0o755), os.Link(child+"/cgroup", wrapper+"/cgroup"),
		os.WriteFile(child+"/stat", fmt.Appendf(nil, "8 (shop) S 7%s %d", strings.Repeat(" 1", 17), started/(10*time.Millisecond)), 0o644))
	if err != nil {
		t.Fatal(err)
	}
	if got := f.lostAfter(t, func() { _ = l.Close() }); got != "unit shop.service no longer listens on tcp:9000" {
		t.Errorf("got %q", got)
	}
}
