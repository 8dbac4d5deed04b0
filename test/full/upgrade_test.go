package full

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/afloat-project/afloat/internal/lab"
)

// earlier is a package of a former build: from the folder that AFLOAT_EARLIER names, or made of today's, with a lower
// version and one setting more.
func earlier(t *testing.T, name string) string {
	t.Helper()
	if dir := os.Getenv("AFLOAT_EARLIER"); dir != "" {
		return filepath.Join(dir, name+".deb")
	}
	out := filepath.Join(t.TempDir(), name+".deb")
	cmd := exec.Command("sh", "-ec", `dpkg-deb -R "$0" "$1.d"
sed -i 's/^Version: .*/Version: 0~0/' "$1.d/DEBIAN/control"
find "$1.d" -name '*.yaml' -exec sh -c 'echo "# a setting of then" >>"$0"' {} \;
dpkg-deb -b --root-owner-group "$1.d" "$1"`, "../../bin/"+name+".deb", out)
	if said, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("make an earlier %s: %v: %s", name, err, said)
	}
	return out
}

// upgradeUnderRollout upgrades the server and every agent while the next live patch goes out. It takes over the last
// one's work in one step, so that no host is without it for a moment; the rollout ends as if nothing had been.
func (f *fleet) upgradeUnderRollout(server *lab.Host, own string) {
	f.Helper()
	f.here(own, "afloat bundle build --kernel "+kernel+" --key publisher --name second --no-boot-test -o second.afloat /usr/share/doc/afloat/examples/proc-version.patch")
	f.put(server, "second.afloat", filepath.Join(own, "second.afloat"))
	f.put(server, "afloat.deb", "../../bin/afloat.deb")
	for _, h := range f.Hosts() {
		f.put(h, "afloat-agent.deb", "../../bin/afloat-agent.deb")
		f.script(h, `nohup sh -c 'while sleep 0.2; do grep -q "patched while running" /proc/version || date >>/root/unpatched; done' >/dev/null 2>&1 &`)
	}
	f.script(server, `cd /root
cat >second.yaml <<END
name: second
target: {live: second}
waves:
  - {name: canary, size: 1, soak: 2m}
  - {name: others, size: 100%, soak: 10s}
END
afloat bundle add second.afloat
afloat rollout start second.yaml
timeout 300 sh -c 'until afloat rollout status r2 -o json | grep "\"soaking\": 1"; do sleep 1; done'
apt-get install -qy ./afloat.deb`)
	for _, h := range f.Hosts() {
		f.script(h, "cd /root; apt-get install -qy ./afloat-agent.deb")
	}
	f.Log(f.script(server, "afloat rollout status r2; timeout 900 afloat rollout watch r2; afloat audit --verify; grep ^advertise /etc/afloat/server.yaml"))
	for _, h := range f.Hosts() {
		f.script(h, `if cat /root/unpatched 2>/dev/null; then exit 1; fi
if dpkg -l 'afloat*' | grep ' 0~0 '; then exit 1; fi
systemctl is-active afloat-agent
test "$(dmesg | grep -c 'livepatch: enabling patch')" = 2`)
	}
}
