package full

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/lab"
)

// installDebian installs packages from this machine's apt sources in a running host, and starts no service.
func (f *fleet) installDebian(h *lab.Host, names ...string) {
	f.Helper()
	dir := f.writeFiles(map[string]string{"status": f.script(h, "cat /var/lib/dpkg/status") + "\n", "partial/.keep": ""})
	f.local("", "apt-get", append([]string{"install", "--yes", "--download-only", "--no-install-recommends", "-o", "Dir::Cache::pkgcache=",
		"-o", "Dir::State::status=" + dir + "/status", "-o", "Dir::State::extended_states=" + dir + "/marks", "-o", "Dir::Cache::archives=" + dir}, names...)...)
	files, _ := filepath.Glob(filepath.Join(dir, "*.deb")) // the pattern is valid
	for i, file := range files {
		f.put(h, fmt.Sprintf("debs/%d.deb", i), file)
	}
	f.script(h, `printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d
DEBIAN_FRONTEND=noninteractive apt-get install -qy /root/debs/*.deb
rm -r /root/debs /usr/sbin/policy-rc.d`)
}

// mountBtrfs gives a container a new file system on an image file. A container has no loop devices,
// so it inherits the mount when it starts.
func (f *fleet) mountBtrfs(h *lab.Host, path string) {
	f.Helper()
	f.script(h, "truncate -s 400M /btrfs.img; mkfs.btrfs -q --mixed /btrfs.img; mkdir -p "+path)
	dir, err := os.Readlink(fmt.Sprintf("/proc/%d/cwd", h.PID()))
	f.must(err)
	root := filepath.Join(dir, "root")
	f.local("", "mount", "-o", "loop", root+"/btrfs.img", root+path)
	defer f.local("", "umount", root+path)
	f.powerCycle(h, func() error { return nil })
}

func (f *fleet) prints(h *lab.Host, script, want string) {
	f.Helper()
	if got := f.script(h, script); got != want {
		f.Errorf("%s printed\n%s\nwant\n%s", script, got, want)
	}
}

const atOncePolicy = "name: %s\ntarget: {packages: security}\nwaves: [{size: 100%%, soak: 0s}]\nunavailable: 1\n"

// TestHooksAndSnapshots runs every kind of hook through the shipped agent, and the snapshot example with the real snapper.
func TestHooksAndSnapshots(t *testing.T) {
	f := packageFleet(t, 1, "--agent-flag=--settle-for=1s")
	h := f.Hosts()[0]
	f.installDebian(h, "snapper", "btrfs-progs")
	f.mountBtrfs(h, "/usr/share/shop")
	a := f.newArchive(f.shop("1.0.2", shopWorks))
	a.installShop("1.0.1")
	f.example(h, "drain.d/90-snapper")
	f.script(h, `echo DISABLE_APT_SNAPSHOT=yes >>/etc/default/snapper
snapper create-config /usr/share/shop; snapper set-config TIMELINE_CREATE=no; snapper create --description mine
cat >/root/hook <<'END'
#!/bin/sh
[ "$AFLOAT_ACTION" ] || exit 0
kind=$(basename "${0%/*}")
echo $kind $AFLOAT_ACTION $AFLOAT_ROLLOUT $(cat "$AFLOAT_PACKAGES_FILE") has $(dpkg-query -Wf '${Version}' shop) >>/root/log
if [ -e /run/hang-$kind ]; then touch /run/hook-hangs; sleep infinity; fi
if [ -e /run/fail-$kind ]; then echo no licence; exit 1; fi
END
for kind in veto drain installed return; do install -D /root/hook /etc/afloat/$kind.d/10-log; done
touch /run/hang-installed.d`)

	id := f.startOnce("1.0.2", fmt.Sprintf(atOncePolicy, "first"))
	f.await("the hook hangs", func() bool { return f.script(h, "find /run -name hook-hangs") != "" })
	f.script(h, "rm /run/hang-installed.d; systemctl kill --signal=KILL afloat-agent")
	f.finishes(id, complete)
	const old, updated = " packages r1 shop all 1.0.1 1.0.2 has 1.0.1\n", " packages r1 shop all 1.0.1 1.0.2 has 1.0.2\n"
	f.prints(h, "uniq /root/log; grep -c ^installed /root/log", "veto.d"+old+"drain.d"+old+"veto.d"+old+"installed.d"+updated+"return.d"+updated+"2")
	const list = "snapper --csvout list --columns description | tail -n +3 | sed 's/before afloat rollout //' | xargs"
	f.prints(h, list, "mine r1")
	f.prints(h, `grep -oF 1.0.1 /usr/share/shop/.snapshots/2/snapshot/site.conf`, "1.0.1")

	// A broken hook sets the host aside, in rotation and with its old version.
	a.publish(f.shop("1.0.3", shopWorks))
	f.script(h, "touch /run/fail-installed.d; apt-get -q update")
	f.startOnce("1.0.3", fmt.Sprintf(atOncePolicy, "second"))
	f.await("status names the hook", func() bool {
		out, _ := f.try("status", "-o", "wide")
		return strings.Contains(out, "no licence")
	})
	f.runsShop("1.0.2", h)
	out, _ := f.try("status", "-o", "json")
	if !strings.Contains(out, "host-set-aside") || strings.Contains(out, "package-blocked") {
		f.Errorf("the host is not set aside, or the version is blocked:\n%s", out)
	}

	// Each week rewrites 5% of the disk, and runs the hook twice. Only the control, which keeps all snapshots, fills it.
	const weeks = `export AFLOAT_ACTION=packages AFLOAT_PACKAGES_REVERT=false AFLOAT_ORDER=1
hook=/etc/afloat/drain.d/90-snapper
weeks() { for n in $(seq $1 $2); do
  export AFLOAT_ROLLOUT=w$n; sh $hook && sh $hook && btrfs filesystem sync /usr/share/shop &&
  dd if=/dev/zero of=/usr/share/shop/data bs=1M count=20 conv=fsync 2>/dev/null || { echo full; break; }
done; }
`
	f.prints(h, weeks+"snapper modify --userdata keep=yes --cleanup-algorithm '' 2; weeks 1 52; "+list, "mine r1 w50 w51 w52")
	f.prints(h, weeks+"sed '/snap delete/c :' $hook >/root/control; hook=/root/control; weeks 53 82", "full")
	f.prints(h, weeks+"AFLOAT_ROLLOUT='$(last)' $hook; "+list, "mine r1 $(last)")
}
