package probe

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestMountsThatHoldAReboot(t *testing.T) {
	const table = `1 0 8:1 / / rw - ext4 /dev/sda1 rw
2 1 0:40 / /net rw - autofs /etc/auto.net rw
3 2 0:41 / /net/nas rw - nfs4 nas:/ rw
4 3 0:42 / /net/nas/a\040b rw - nfs4 nas:/a rw
5 1 8:1 /srv/runtime /srv/runtime rw shared:1 - ext4 /dev/sda1 rw
6 1 8:1 /srv/a /srv/b rw - ext4 /dev/sda1 rw
7 1 8:17 / /srv/stacked rw - ext4 /dev/sdb1 rw
8 7 8:17 / /srv/stacked rw - ext4 /dev/sdb1 rw
`
	const pod = "/pods/0a0a/volumes/kubernetes.io~csi/pvc-1/mount"
	id := strings.Repeat("0f", 32)
	for holds, mounts := range map[bool][]string{
		true: {"/data", "/media/backup", "/var/lib/docker", "/var/lib/docker/volumes", "/var/lib/postgresql/15/main", "/srv/docker/app/data", "/srv/b", "/srv/stacked",
			"/mnt/disks/11111111-2222-3333-4444-555555555555", "/var/snap/nextcloud/common/data", "/mnt/by-systemd-mount\nTransient=yes\nFragmentPath=/run/systemd/transient/x.mount"},
		false: {"/var/lib/kubelet" + pod, "/var/snap/microk8s/common/var/lib/kubelet" + pod, "/var/lib/k0s/kubelet" + pod, "/data/k8s/pods/0a0a/volume-subpaths/conf/app/0",
			"/data/k8s/plugins/kubernetes.io/csi/pv/pvc-1/globalmount", "/data/docker/volumes/db/_data", "/data/docker/plugins/" + id + "/propagated-mount",
			"/var/snap/lxd/common/lxd/storage-pools/default", "/var/lib/containers/storage/overlay", "/opt/nomad/client/csi/node/ebs/staging/vol/rw", "/var/lib/snapd/snap/core/1",
			"/media/ada/USB", "/run/media/ada/USB", "/net/nas", "/net/nas/a b", "/srv/runtime", "/mnt/auto\nTriggeredBy=mnt-auto.automount"},
	} {
		for _, where := range mounts {
			h := &Host{Root: t.TempDir(), Ask: said(map[string]string{"systemctl show": "Id=x.mount\nActiveState=active\nWhat=/dev/sdc\nWhere=" + where + "\n"})}
			write(t, filepath.Join(h.Root, "proc/1/mountinfo"), table, 0o644)
			if got, err := h.Losses(t.Context(), h.Root); err != nil || (len(got.Heavy) > 0) != holds {
				t.Errorf("%s: got %q, %v", where, got.Heavy, err)
			}
		}
	}
}

func TestDeletedCodeThatNeedsARestart(t *testing.T) {
	for _, tc := range []struct {
		mapped, onDisk string
		program, stale bool
	}{
		{mapped: "/opt/app/native/libnetty_epoll123.so", onDisk: "/opt/app/native/libnetty_epoll456.so"},
		{mapped: "/usr/local/tomcat/work/librocksdbjni1.so"},
		{mapped: "/usr/share/elasticsearch/jna123.tmp"},
		{mapped: "/usr/lib/app/tmp/libjni.so"},
		{mapped: "/library/app/libjni.so"},
		{mapped: "/opt/app/_MEI1234/libpython3.11.so.1.0"},
		{mapped: "/var/lib/app/.cache/libjni.so", onDisk: "/var/lib/app/.cache/libjni.so"},
		{mapped: "/opt/app/#1234"},
		{mapped: "/memfd:doublemapper", program: true},
		{mapped: "/dev/zero", onDisk: "/dev/zero"},
		{mapped: "/usr/lib/jvm/java-17.0.9/lib/libjvm.so", stale: true},
		{mapped: "/opt/app/lib/libssl.so.3.0.7", onDisk: "/opt/app/lib/libssl.so.3.2.2", stale: true},
		{mapped: "/opt/app/libz.so.1;65a1b2c3", onDisk: "/opt/app/libz.so.1", stale: true},
		{mapped: "/srv/my app/plugin.so", onDisk: "/srv/my app/plugin.so", stale: true},
		{mapped: "/srv/releases/41/server", program: true, stale: true},
	} {
		h := &Host{Root: t.TempDir()}
		write(t, filepath.Join(h.Root, "proc/7/cgroup"), "0::/system.slice/app.service\n", 0o644)
		write(t, filepath.Join(h.Root, "proc/7/maps"), "7f00-7f10 r-xp 00000000 fe:01 123      "+tc.mapped+" (deleted)\n", 0o644)
		if tc.onDisk != "" {
			write(t, filepath.Join(h.Root, tc.onDisk), "x", 0o644)
		}
		if tc.program {
			if err := os.Symlink(tc.mapped+" (deleted)", filepath.Join(h.Root, "proc/7/exe")); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := h.Stale(); err != nil || (len(got) > 0) != tc.stale {
			t.Errorf("%s: got %v, %v", tc.mapped, got, err)
		}
	}
}

func TestStartingNamesTheRunningJob(t *testing.T) {
	h := &Host{Ask: func(_ context.Context, _ string, args ...string) (string, error) {
		switch {
		case args[0] == "is-system-running":
			return "starting\n", &exec.ExitError{}
		case slices.ContainsFunc(args[1:], func(a string) bool { return !strings.HasPrefix(a, "--") }): // a pattern of unit names
			return "", nil
		}
		return "1  multi-user.target start waiting\n88 slow.service      start running\n", nil
	}}
	if got, err := h.Starting(t.Context()); got != "slow.service" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

// TestBusyWhenSamplingIsDenied has the real kernel deny perf_event_open, by a filter on one thread that ends with the test.
func TestBusyWhenSamplingIsDenied(t *testing.T) {
	h := &Host{Program: "/usr/bin/afloat-agent", Run: said(map[string]string{"/usr/bin/afloat-agent busy": mustJSON(t, []wire.Busy{{Function: "tcp_ack", Share: 12}})})}
	runtime.LockOSThread() // never unlocked, so the thread is not reused
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, Jf: 1, K: unix.SYS_PERF_EVENT_OPEN},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EACCES)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		t.Fatal(err)
	}
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))); errno != 0 {
		t.Fatal(errno)
	}
	if got, err := h.Busy(t.Context()); err != nil || len(got) != 1 || got[0].Function != "tcp_ack" {
		t.Errorf("got %v, %v", got, err)
	}
}

func mustJSON(t *testing.T, busy []wire.Busy) string {
	t.Helper()
	text, err := json.Marshal(busy)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
