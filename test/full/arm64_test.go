package full

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/lab"
)

// TestArm64 runs the arm64 packages on an emulated Debian that boots by UEFI and GRUB.
// The agent first joins an amd64 server, and then the arm64 server in its own guest.
func TestArm64(t *testing.T) {
	f, dir := offline(t), t.TempDir()
	kernels := availableKernels(t)
	cloud := strings.NewReplacer("-amd64", "-cloud-arm64")
	old, other := cloud.Replace(kernels.Old.Ref.Release), cloud.Replace(kernels.New.Ref.Release)
	images := f.arm64Image(old, other)
	key, bundle := filepath.Join(dir, "publisher"), filepath.Join(dir, "version.afloat")
	f.afloat("publisher", "keygen", "-o", key)
	f.afloat("bundle", "build", "--kernel", kernels.Old.Ref.String(), "--key", key, "--name", "version", "--no-boot-test", "-o", bundle, versionPatch)

	uefi := lab.UEFI{Variables: "/usr/share/AAVMF/AAVMF_VARS.fd", ESP: f.makeESP(map[string]string{"BOOTAA64.EFI": filepath.Join(images, "grubaa64.efi")})}
	host := lab.HostConfig{Image: filepath.Join(images, "disk.img"), Kernel: lab.Kernel{Name: "debian:" + old, Release: old}}
	f = f.bootByUEFI(host, "../../bin/arm64", uefi, append([]string{"--publisher-key", key + ".pub"}, packagesFlags...)...)
	h := f.Hosts()[0]
	// The image is cached, and the agent reports package lists as stale after eight days.
	f.script(h, `[ -z "$(find /var/lib/apt/lists -maxdepth 0 -mtime +6)" ] || apt-get -q update`)

	f.part("facts", func(f *fleet) {
		f.hasFacts(map[string]string{"host.arch": "arm64", "host.os": "debian", "host.kernel": old, "host.secure-boot": "false"})
		f.Log(f.script(h, "uname -m; afloat-agent probe --once"))
		f.Log(f.afloat("host", "check", "--timeout", "10m"))
	})
	f.part("update", (*fleet).updatesNginx)
	f.part("size", (*fleet).agentIsSmall)
	f.part("fallback", func(f *fleet) { f.fallsBack(bundle, other, kernels.New.Package) })
	f.part("server", func(f *fleet) { f.servesOnArm64(bundle, key+".pub") })
}

// arm64Image returns the cached directory that testdata/arm64-image.sh has written for two kernels.
func (f *fleet) arm64Image(old, other string) string {
	f.Helper()
	const script = "testdata/arm64-image.sh"
	text := f.local("", "cat", script, "../../internal/lab/image/common.sh")
	cache, err := kit.UserCache()
	f.must(err)
	sum := sha256.Sum256([]byte(text + old + other))
	dir := filepath.Join(cache.Dir, "images", fmt.Sprintf("arm64-%x", sum[:6]))
	f.must(os.MkdirAll(filepath.Dir(dir), 0o755))
	unlock, err := kit.Lock(f.Context(), dir+".lock")
	f.must(err)
	defer unlock()
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	f.Log("building the arm64 image (first time only)")
	f.must(os.RemoveAll(dir + ".new"))
	f.must(os.Mkdir(dir+".new", 0o755))
	f.local("", script, dir+".new", rootUUID, old, other)
	f.must(os.Rename(dir+".new", dir))
	return dir
}

func (f *fleet) updatesNginx() {
	h := f.Hosts()[0]
	const process = "systemctl show --property=MainPID --value nginx"
	before := f.script(h, process)
	f.finishes(f.startOnce("nginx", "name: nginx\ntarget: {packages: [nginx]}\nselect: host.arch=arm64\nwaves: [{size: 100%, soak: 0s}]\nunavailable: 100%\n"), complete)
	if got := f.script(h, "dpkg-query --show --showformat '${Version} ${Architecture} ${Status}' nginx"); !strings.HasSuffix(got, "+lab1 arm64 install ok installed") {
		f.Errorf("the host has nginx %s", got)
	}
	if f.script(h, process) == before {
		f.Error("nginx was not restarted")
	}
	f.runsNoReplacedCode(h)
	f.must(f.Proxy().WaitAllUp(f.Context()))
}

// agentIsSmall checks the limits that make packages and make bench-idle check on amd64. The limit of
// memory is for an idle agent, so this one gets time to return what its update has used.
func (f *fleet) agentIsSmall() {
	const sizes = `stat -c %s /usr/bin/afloat-agent
awk '/^RssAnon/ {print $2}' /proc/$(systemctl show --property=MainPID --value afloat-agent)/status`
	small := polltest.Within(5*time.Minute, 10*time.Second, func() bool {
		var disk, anonymousKB int
		_, err := fmt.Sscan(f.script(f.Hosts()[0], sizes), &disk, &anonymousKB)
		f.must(err)
		f.Logf("the agent has %d bytes on disk, and %d kB of anonymous memory", disk, anonymousKB)
		return disk <= 25e6 && anonymousKB<<10 <= 12e6
	})
	if !small {
		f.Error("the limits are 25 MB on disk and 12 MB of anonymous memory")
	}
}

// fallsBack rolls out a live patch that is built for amd64. The fallback names its kernel by the
// package version, which is the same for both architectures.
func (f *fleet) fallsBack(bundle, release, version string) {
	const why = "live patches are not available on arm64"
	f.afloat("bundle", "add", bundle)
	f.plans(policyFor(bundle), 3, "skipped: h1: "+why)
	policy := policyFor(bundle) + "fallback: reboot\nfallbackKernel: " + version + "\nunavailable: 100%\ntimeouts: {drain: 10m, boot: 15m, stuck: 30m}\n"
	f.plans(policy, 0, "fallback: h1: reboot into "+version+", because "+why)
	f.finishes(f.start(policy), complete)
	if got := f.script(f.Hosts()[0], "uname -r; grub-editenv list"); !strings.HasPrefix(got, release+"\n") || !strings.Contains(got, release+"-advanced") {
		f.Errorf("want %s running and as the default, got:\n%s", release, got)
	}
}

// ownServer installs the server's package, moves the agent to that server, and has it restart nginx.
const ownServer = `trap '[ $? = 0 ] || journalctl --no-pager --lines=40 --unit=afloat >&2' EXIT
cd /root
mkdir -p /etc/afloat
echo 'advertise: [127.0.0.1]' >/etc/afloat/server.yaml
dpkg -i afloat.deb
afloat version -o json
token=$(afloat token create --mode act | grep -o 'afloat1\.[^ ]*' | head -n 1)
systemctl stop afloat-agent
rm -r /var/lib/afloat/*
afloat-agent join --server https://127.0.0.1:7443 --token "$token"
systemctl start afloat-agent
for try in $(seq 100); do afloat host list | grep -q cloud-arm64 && break; sleep 3; done
printf 'name: nginx\ntarget: {restart: nginx.service}\nselect: host.arch=arm64\nwaves: [{size: 100%%, soak: 0s}]\nunavailable: 100%%\n' >restart.yaml
timeout 20m afloat apply --wait restart.yaml
afloat bundle inspect version.afloat --publisher-key publisher.pub
afloat status`

func (f *fleet) servesOnArm64(bundle, publisher string) {
	h := f.Hosts()[0]
	f.put(h, "afloat.deb", "../../bin/arm64/afloat.deb")
	f.put(h, "version.afloat", bundle)
	f.put(h, "publisher.pub", publisher)
	const invocation = "systemctl show --property=InvocationID --value nginx"
	before := f.script(h, invocation)
	out := f.script(h, ownServer)
	if f.Log(out); !strings.Contains(out, "linux/arm64") || f.script(h, invocation) == before {
		f.Error("the arm64 server did not restart nginx")
	}
	refusal, err := h.Exec(f.Context(), "afloat", "bundle", "build", "--kernel", kernel, "--key", "publisher", "--name", "x", "-o", "x.afloat", "x.patch")
	if err != nil || refusal.Code != 1 || !strings.Contains(refusal.Stderr, "only on amd64") {
		f.Errorf("afloat bundle build was not refused: %+v (%v)", refusal, err)
	}
	if files := f.local("", "sh", "-c", "dpkg-deb --field $0 Recommends; dpkg-deb --contents $0", "../../bin/arm64/afloat-cli.deb"); strings.Contains(files, "gcc") || strings.Contains(files, "libexec") {
		f.Errorf("the arm64 package brings tools that work only on amd64:\n%s", files)
	}
}
