package full

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/lab"
)

// TestContainerFaults checks the lab's container hosts themselves: each fault, and the cleanup.
func TestContainerFaults(t *testing.T) {
	f := containers(t, 1)
	h := f.Hosts()[0]
	if got := f.script(h, "systemctl is-system-running --wait; systemctl is-active afloat-agent; hostname"); got != "running\nactive\nh1" {
		t.Errorf("after the boot, the host reports %q", got)
	}
	https, _ := f.ServerPorts()
	reachesServer := func() bool {
		_, err := h.Run(t.Context(), "curl", "--insecure", "--max-time", "20", "https://lab:"+strconv.Itoa(https))
		return err == nil
	}
	if f.afloat("lab", "fault", h.Name, "cut"); reachesServer() {
		t.Error("the host reaches the server while it is cut off")
	}
	if f.afloat("lab", "fault", h.Name, "restore"); !reachesServer() {
		t.Error("the host does not reach the server after restore")
	}
	if err := h.Crash(t.Context()); !errors.Is(err, lab.ErrSharedKernel) {
		t.Errorf("a crash returned %v, want %v", err, lab.ErrSharedKernel)
	}

	f.script(h, "touch /root/kept /run/lost")
	f.reboot(h, "systemd-run --on-active=1s --timer-property=AccuracySec=1ms systemctl reboot")
	f.script(h, "test ! -e /run/lost; touch /run/lost")
	f.afloat("lab", "fault", h.Name, "reset")
	if err := h.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.script(h, "test -e /root/kept; test ! -e /run/lost")

	cgroup := f.cgroupOf(h)
	f.afloat("lab", "down")
	for _, path := range []string{f.Dir(), cgroup} {
		if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is left after afloat lab down (%v)", path, err)
		}
	}
}

// cgroupOf returns the directory of the cgroup that has all processes of a running container.
func (f *fleet) cgroupOf(h *lab.Host) string {
	f.Helper()
	cmdline, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(h.PID()), "cmdline"))
	if err != nil {
		f.Fatal(err)
	}
	args := strings.Split(strings.TrimSuffix(string(cmdline), "\x00"), "\x00")
	for _, mount := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		dir := filepath.Join(mount, args[len(args)-1])
		if _, err := os.Stat(dir); err == nil {
			return dir
		}
	}
	f.Fatalf("%s has no cgroup", h.Name)
	return ""
}
