package full

import (
	"bytes"
	"debug/elf"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
	"github.com/afloat-project/afloat/internal/lab"
	model "github.com/afloat-project/afloat/internal/model/kernel"
)

const ubuntuKernel = "local:6.1.0-53-generic"

// TestUbuntuTraits live patches a kernel that was built from Debian's source with Ubuntu's banner,
// its layout of __versions, and modules that Module.symvers does not know.
func TestUbuntuTraits(t *testing.T) {
	onlyInASuite(t)
	built := buildUbuntuKernel(t)
	dir := t.TempDir()
	t.Setenv("XDG_CACHE_HOME", dir) // the kit is made anew by the code under test
	f := &fleet{T: t, env: os.Environ()}
	f.afloat("kernel", "add", "--from", filepath.Join(built, "root"), "--source", filepath.Join(built, "source"))
	key, bundle := filepath.Join(dir, "publisher"), filepath.Join(dir, "fix.afloat")
	f.afloat("publisher", "keygen", "-o", key)
	t.Log(f.afloat("bundle", "build", "--kernel", ubuntuKernel, "--key", key, "--name", "fix", "-o", bundle,
		"../../examples/proc-version.patch", "testdata/ubuntu-traits/cache-type.patch"))

	f = bootKernel(t, ubuntuKernel, 1, "--tier", "fast", "--publisher-key", key+".pub", "--agent-flag=--proven-after=2s")
	h := f.Hosts()[0]
	k := kittest.Open(t, ubuntuKernel)
	f.hasUbuntuBanners(h, k)
	f.hasUbuntuModules(h, k)

	patched := func(want string) {
		t.Helper()
		if got := f.script(h, "cat /proc/version /sys/block/vda/cache_type | grep -c ^patched || :"); got != want {
			t.Fatalf("%s patched functions are in effect, want %s", got, want)
		}
	}
	patched("0")
	f.afloat("bundle", "add", bundle)
	id := f.start("name: fix\ntarget: {live: fix}\nwaves: [{name: all, size: 100%, soak: 1s}]\n")
	f.untilRollout(5*time.Minute, id, complete)
	patched("2")
	f.afloat("rollout", "revert", id, "--reason", "end of the test")
	f.untilRollout(5*time.Minute, id, inState(api.RolloutReverted))
	patched("0")
}

// buildUbuntuKernel returns the directory of the kernel, which is built only if the cache lacks it.
// That takes about 19 processor-minutes.
func buildUbuntuKernel(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(kittest.Cache(t).Dir, "ubuntu-traits")
	if out, err := exec.CommandContext(t.Context(), "testdata/ubuntu-traits/build.sh", dir).CombinedOutput(); err != nil {
		t.Fatalf("build the kernel: %v\n%s", err, out)
	}
	return dir
}

// hasUbuntuBanners checks that the image has both banners, and that neither ends with the version.
func (f *fleet) hasUbuntuBanners(h *lab.Host, k *kit.Kit) {
	f.Helper()
	image, err := os.ReadFile(k.Vmlinux())
	if err != nil {
		f.Fatal(err)
	}
	version := f.script(h, "uname -v")
	const signature = " (Ubuntu 6.1.0-53.55-generic "
	early, final := bytes.Index(image, []byte("#55-Ubuntu SMP "+signature)), bytes.Index(image, []byte(version+signature))
	if early < 0 || final <= early {
		f.Errorf("the banner without a date is at %d and the final one at %d, want both in that order", early, final)
	}
	if k.ID.Version != version || !k.ID.Named("6.1.0-53.55") {
		f.Errorf("the kit is for %s, but uname -v prints %q", k.ID.Name(), version)
	}
}

// hasUbuntuModules checks that the late modules work, and that the kernel rejects upstream's layout of __versions.
func (f *fleet) hasUbuntuModules(h *lab.Host, k *kit.Kit) {
	f.Helper()
	tables, err := k.Tables()
	if _, listed := tables.Symvers["late_answer"]; err != nil || listed {
		f.Fatalf("Module.symvers lists the late export: %v, %v", listed, err)
	}
	module, err := k.ModuleFile("late_user")
	if err != nil {
		f.Fatal(err)
	}
	file, err := elf.NewFile(bytes.NewReader(module))
	if err != nil {
		f.Fatal(err)
	}
	versions := file.Section("__versions")
	copy(module[versions.Offset:][:versions.Size], model.Sizes{}.EncodeVersions([]string{"module_layout"}, tables.Symvers))
	if err := h.Put(f.Context(), "/tmp/upstream.ko", 0o644, module); err != nil {
		f.Fatal(err)
	}
	if log := f.script(h, "! insmod /tmp/upstream.ko && dmesg | tail -5"); !strings.Contains(log, "disagrees about version of symbol module_layout") {
		f.Errorf("the kernel understands upstream's layout:\n%s", log)
	}
	if err := h.Insert(f.Context(), "late_user"); err != nil {
		f.Fatal(err)
	}
	if got := f.script(h, "cat /sys/module/late_user/parameters/answer"); got != "42" {
		f.Errorf("late_user got %q from late_base", got)
	}
}
