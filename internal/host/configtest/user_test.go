package configtest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// status returns /proc/PID/status for the real, effective, saved and file system user IDs. It claims every capability.
func status(uids string) string {
	return "Name:\tx\nUid:\t" + uids + "\nGid:\t7\t7\t7\t7\nFDSize:\t64\nGroups:\t8 9\nCapAmb:\t000001ffffffffff\n"
}

func TestATestHasTheRightsOfItsProcess(t *testing.T) {
	const user = "42 42 42 42"
	for _, c := range []struct{ uids, dir, property, want string }{
		{"0 0 0 0", "/sbin", "", "<nil>"},
		{"0 0 0 0", "/open", "", ""},
		{"42 0 0 0", "/sbin", "", ""},
		{user, "/sbin", "", "&{42 7 [8 9] []}"},
		{user, "/sbin", "User=daemon", "&{42 7 [8 9] []}"},
		{user, "/sbin", "AmbientCapabilities=cap_net_bind_service cap_bpf", fmt.Sprint("&{42 7 [8 9] [", unix.CAP_NET_BIND_SERVICE, unix.CAP_BPF, "]}")},
		{user, "/sbin", "ProtectSystem=strict", ""},
		{user, "/open", "", ""},
	} {
		root := t.TempDir()
		for name, text := range map[string]string{"proc/0/status": status(c.uids), "proc/0/cmdline": "haproxy\x00-f\x00/a\x00", "proc/0/root": "", "proc/0/ns/net": "",
			"sbin/haproxy": "", "open/haproxy": ""} {
			write(t, filepath.Join(root, name), text, 0o755)
		}
		if err := errors.Join(os.Symlink("0", root+"/proc/self"), os.Symlink(c.dir+"/haproxy", root+"/proc/0/exe"), os.Chmod(root+"/open", 0o777)); err != nil {
			t.Fatal(err)
		}
		services, err := (&Tester{Root: root, Ask: answer(describe("/etc/init.d/lb start", c.property))}).show(t.Context(), []string{"lb.service"})
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, check := range services[0].checks() {
			got += fmt.Sprint(check.user)
		}
		if got != c.want {
			t.Errorf("%+v: the test runs as %q", c, got)
		}
	}
}
