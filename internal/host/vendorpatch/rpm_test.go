package vendorpatch

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/model/vendors"
)

// rpmMachine has the real rpm, dnf and zypper, and a repository on loopback.
type rpmMachine struct {
	machine
	server *httptest.Server
}

// subscriptionManager prints as Red Hat's plugin does on a host with a release lock.
const subscriptionManager = `import dnf
from dnfpluginscore import logger
class Plugin(dnf.Plugin):
    name = "subscription-manager"
    def __init__(self, base, cli):
        super().__init__(base, cli)
        logger.info("Updating Subscription Management repositories.")
        logger.info("\nThis system has release set to 9.3 and it receives updates only for this release.\n")
`

func newRPMMachine(t *testing.T, vendor vendors.Name, release, manager string) rpmMachine {
	if testing.Short() {
		t.Skip("runs " + manager)
	}
	for _, tool := range []string{manager, "rpmbuild", "createrepo_c"} {
		if _, err := exec.LookPath(tool); err != nil || os.Getuid() != 0 {
			t.Skip("needs root and " + tool)
		}
	}
	program, _ := exec.LookPath(manager)
	m := rpmMachine{machine: newMachine(t, vendor, release)}
	m.server = httptest.NewServer(http.FileServer(http.Dir(m.Path("repo"))))
	t.Cleanup(m.server.Close)
	for name, script := range map[string]string{
		"rpm":    `exec /usr/bin/rpm --root="$ROOT" "$@"`,
		"dnf":    "exec " + program + ` --installroot="$ROOT" --releasever=9 --config="$ROOT/etc/dnf/dnf.conf" "$@"`,
		"zypper": "exec " + program + ` --root "$ROOT" "$@"`,
		"insmod": `basename "$1" .ko | tr - _ >>"$ROOT/proc/modules"`,
		"kpatch": `[ "$1" != load ] || insmod "$2"`,
		"rmmod":  "", "klp": "",
	} {
		m.put("bin/"+name, "#!/bin/sh\n"+script+"\n")
	}
	m.put(".rpmmacros", "%_dbpath /var/lib/rpm\n%__os_install_post %{nil}\n%__check_files %{nil}\n")
	m.put("plugins/subscription_manager.py", subscriptionManager)
	m.put("etc/dnf/dnf.conf", fmt.Sprintf("[main]\nretries=1\nreposdir=%s\npluginpath=%s\n", m.Path("etc/zypp/repos.d"), m.Path("plugins")))
	m.put("etc/zypp/repos.d/test.repo", "[test]\nname=test\nenabled=1\nautorefresh=1\ngpgcheck=0\ntype=rpm-md\nbaseurl="+m.server.URL+"\n")
	return m
}

func (m rpmMachine) publish(name, version, release, module string) {
	m.Helper()
	m.put("patch.spec", fmt.Sprintf("Name: %s\nVersion: %s\nRelease: %s\nSummary: test\nLicense: none\nBuildArch: noarch\nAutoReqProv: no\n%%description\n"+
		"%%install\ninstall -D /dev/null %%{buildroot}/opt/%[4]s\n%%files\n/opt/%[4]s\n", name, version, release, module))
	m.sh(`rpmbuild -bb --quiet --define "_rpmdir $ROOT/repo" patch.spec; createrepo_c --quiet --no-database repo`)
}

func (m rpmMachine) offers(want ...string) {
	m.Helper()
	if got, err := m.Offered(m.Context(), m.Enabled); err != nil || !slices.Equal(got, want) {
		m.Fatalf("offered: %q, %v; want %q", got, err, want)
	}
}

func TestKpatchRevertsWithoutItsRepository(t *testing.T) {
	const name = "kpatch-patch-5_14_0-362_8_1"
	m := newRPMMachine(t, vendors.Kpatch, rhel, "dnf")
	m.publish(name, "0", "0.el9_3", "empty")
	m.sh("rpm --install repo/*/*.rpm")
	m.publish(name, "1", "1.el9_3", "kpatch-5_14_0-362_8_1-1-1.ko")
	m.publish(name, "1", "2.el9_3", "kpatch-5_14_0-362_8_1-1-2.ko")
	m.offers("1-1.el9_3", "1-2.el9_3")
	m.apply("1-1.el9_3")

	// The update does not start without a copy of the running level.
	m.sh("mv repo/noarch/*-1-1.el9_3.* .")
	if _, err := m.Prepare(t.Context(), vendors.Order{Vendor: vendors.Kpatch, Level: "1-2.el9_3"}); err == nil {
		t.Error("the update is accepted")
	}
	m.sh("mv *.rpm repo/noarch")
	m.apply("1-2.el9_3")

	m.server.Close()
	m.switchTo("1-1.el9_3", "1-1.el9_3")
	m.switchTo("", "")
	if p, err := m.installed(t.Context(), name); p.level != "0-0.el9_3" {
		t.Errorf("the host has lost its empty package: %+v, %v", p, err)
	}
}

// subscription-manager removes the repositories of a host that is not registered, and dnf still succeeds.
func TestKpatchNoticesMissingRepositories(t *testing.T) {
	m := newRPMMachine(t, vendors.Kpatch, rhel, "dnf")
	m.publish("kernel", "5.14.0", "362.8.1.el9_3", "vmlinuz")
	m.offers()
	m.put("etc/zypp/repos.d/test.repo", "")
	if levels, err := m.Offered(t.Context(), vendors.Kpatch); err == nil {
		t.Errorf("offered: %q, and no error", levels)
	}
}

func TestSUSERevertsWithoutItsRepository(t *testing.T) {
	const name = "kernel-livepatch-6_4_0-150600_23_7-default"
	m := newRPMMachine(t, vendors.SUSE, "6.4.0-150600.23.7-default", "zypper")
	m.publish(name, "1", "150600.2.1", "livepatch-1-150600_2_1.ko")
	m.sh("rpm --install repo/*/*.rpm; insmod opt/*.ko; rm repo/*/*.rpm")
	m.publish(name, "2", "150600.2.1", "livepatch-2-150600_2_1.ko")
	m.publish(name, "3", "150600.2.1", "livepatch-3-150600_2_1.ko")
	m.offers("2-150600.2.1", "3-150600.2.1") // zypper also lists the installed version
	revert := func(want vendors.Revert) {
		t.Helper()
		m.list(t.Context())
		if m.inspect(t.Context()); m.Status().Revert != want {
			t.Errorf("got %+v, want the revert %s", m.Status(), want)
		}
	}
	revert(vendors.RevertNever)
	m.apply("2-150600.2.1")

	stale := filepath.Join(m.State, "vendor-package-1-1-6.4.0-1-default.rpm")
	m.must(os.WriteFile(stale, nil, 0o600))
	revert(vendors.RevertLive)
	if _, err := os.Stat(stale); err == nil {
		t.Error("the package of another kernel is still saved")
	}
	m.sh("rm repo/noarch/*-2-150600*; createrepo_c --quiet --no-database repo; zypper refresh --force")
	revert(vendors.RevertLive)
	m.apply("3-150600.2.1")

	m.server.Close()
	m.switchTo("2-150600.2.1", "2-150600.2.1")
}

func TestSUSEWaitsForAnotherZypper(t *testing.T) {
	m := newRPMMachine(t, vendors.SUSE, "6.4.0-150600.23.7-default", "zypper")
	m.publish("kernel-livepatch-6_4_0-150600_23_7-default", "1", "150600.2.1", "livepatch-1-150600_2_1.ko")
	lock := func() {
		holder := exec.CommandContext(t.Context(), "sleep", "5")
		m.must(holder.Start())
		go func() { _ = holder.Wait() }() // a zombie would still hold the lock
		m.put("run/zypp.pid", fmt.Sprintln(holder.Process.Pid))
	}
	lock()
	m.offers("1-150600.2.1")
	lock()
	m.switchTo("1-150600.2.1", "1-150600.2.1")
}

func TestZypperErrorNamesItsCause(t *testing.T) {
	m := newMachine(t, vendors.SUSE, "6.4.0-150600.23.7-default")
	m.put("bin/zypper", `#!/bin/sh
echo '<stream>
<message type="error">locked by &apos;yast&apos;.
Close it.</message>
</stream>'
exit 7`)
	const want = "cannot list the suse levels: zypper: locked by 'yast'. Close it."
	if _, err := m.Offered(t.Context(), vendors.SUSE); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
