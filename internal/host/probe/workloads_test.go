package probe

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestStaleWorkloads(t *testing.T) {
	const qemu, deleted, host = "/usr/bin/qemu-system-x86_64", " (deleted)", "pid:[1]"
	id, root := strings.Repeat("0123abcd", 8), t.TempDir()
	for i, p := range []struct {
		program, cgroup, namespace, args string
		uid                              int
	}{
		{"/usr/lib/systemd/systemd", "/init.scope", host, "", 0},
		{qemu + deleted, "/machine.slice/machine-qemu.scope/libvirt/emulator", host, "-name guest=mail,debug-threads=on", 64055},
		{qemu, "/machine.slice/machine-qemu.scope", host, "-name guest=fresh", 64055},
		{qemu + deleted, "/user.slice/user-1000.slice/user@1000.service/machine.slice/x.scope", host, "-name forged", 1000},
		{qemu + deleted, "/machine.slice/libpod-1.scope", "pid:[2]", "-name nested", 0},
		{"/usr/bin/conmon" + deleted, "/machine.slice/libpod-conmon-1.scope", host, "-c 1 -n shop", 0},
		{"/usr/bin/conmon" + deleted, "/user.slice/user-1000.slice/session-1.scope", host, "-c 2 -n rootless", 1000},
		{"/usr/bin/containerd-shim-runc-v2" + deleted, "/system.slice/containerd.service", host, "-namespace moby -id " + id, 0},
		{"/usr/bin/containerd-shim-runc-v2" + deleted, "/system.slice/containerd.service", host, "-namespace k8s.io -id " + id, 0},
	} {
		dir := filepath.Join(root, "proc", fmt.Sprint(i+1))
		errs := []error{os.MkdirAll(dir+"/ns", 0o755), os.Symlink(p.program, dir+"/exe"), os.Symlink(p.namespace, dir+"/ns/pid")}
		for name, text := range map[string]string{
			"cgroup": "0::" + p.cgroup + "\n", "status": fmt.Sprintf("Uid:\t%d\n", p.uid),
			"cmdline": strings.ReplaceAll("program "+p.args, " ", "\x00"), "maps": "1000-2000 r-xp 00000000 08:01 7   " + p.program + "\n",
		} {
			errs = append(errs, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		}
		if j := slices.IndexFunc(errs, func(err error) bool { return err != nil }); j >= 0 {
			t.Fatal(errs[j])
		}
	}
	want := []string{"container 0123abcd0123", "container shop", "guest mail", "pod 0123abcd0123"}
	if got := (&Host{Root: root}).StaleWorkloads(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
