package probe

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestModules(t *testing.T) {
	root := t.TempDir()
	put := func(name, text string) {
		t.Helper()
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	check := func(why string, want wire.Modules) {
		t.Helper()
		got, err := (&Host{Root: root}).Modules()
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%s: %v\n%s", why, err, diff)
		}
	}
	put("proc/modules", "nf_tables 303104 0 - Live 0x0\next4 983040 1 - Live 0x0\n")
	put("proc/sys/kernel/unprivileged_userns_clone", "1\n")
	put("etc/modprobe.d/a.conf", "# none\ninstall dccp /bin/false\nblacklist sctp\ninstall tipc /sbin/modprobe --ignore-install tipc\n")
	put("etc/modprobe.d/overruled.conf", "install f2fs /bin/false\ninstall rds /bin/false\nsoftdep rd* pre: a\ninstall tipc /bin/false\n")
	put("lib/modules/6.1/modules.softdep", "softdep f2fs pre: crc32\n")
	put("usr/lib/modprobe.d/a.conf", "install hidden /bin/true\n")
	put("usr/lib/modprobe.d/b.conf", "install n-hdlc /usr/bin/true\n")
	loaded := []string{"ext4", "nf_tables"}
	want := wire.Modules{Digest: wire.DigestModules(loaded), Loaded: loaded, Blocked: []string{"dccp", "n_hdlc"}, Namespaces: wire.NamespacesOn}
	check("as set up", want)
	put("proc/sys/user/max_user_namespaces", "0\n")
	put("proc/sys/kernel/modules_disabled", "1\n")
	want.Blocked, want.Namespaces = []string{"*"}, wire.NamespacesOff
	check("closed", want)
}
