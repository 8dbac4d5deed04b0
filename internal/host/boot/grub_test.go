package boot

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/afloat-project/afloat/internal/model/kernel"
)

const (
	running = "6.1.0-55-amd64"
	newer   = "6.1.0-56-amd64"
)

// testHost is a folder with GRUB's files, two kernels, and GRUB's own tool to keep its variables.
func testHost(t *testing.T) *Kernels {
	t.Helper()
	if _, err := exec.LookPath("grub-editenv"); err != nil {
		t.Skip("no grub-editenv here: apt-get install grub-common")
	}
	root := t.TempDir()
	k := &Kernels{Loader: GRUB{Root: root, Run: Here}, Root: root, Run: Here}
	cfg, err := os.ReadFile("testdata/grub.cfg")
	if err != nil {
		t.Fatal(err)
	}
	put(t, k, "boot/grub/grub.cfg", string(cfg))
	for _, release := range []string{running, newer} {
		for _, file := range []string{"boot/vmlinuz-", "boot/initrd.img-"} {
			put(t, k, file+release, "x")
		}
		put(t, k, "lib/modules/"+release+"/modules.dep", "x")
	}
	if _, err := Here(t.Context(), "grub-editenv", filepath.Join(k.Root, "boot/grub/grubenv"), "create"); err != nil {
		t.Fatal(err)
	}
	return k
}

func put(t *testing.T, k *Kernels, name, text string) {
	t.Helper()
	path := filepath.Join(k.Root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func change(t *testing.T, k *Kernels, name, old, text string) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(k.Root, name))
	if err != nil || !strings.Contains(string(data), old) {
		t.Fatalf("%s has no %q: %v", name, old, err)
	}
	put(t, k, name, strings.ReplaceAll(string(data), old, text))
}

// boots is the kernel that GRUB takes next, and clears what is for one boot only.
func boots(t *testing.T, k *Kernels) string {
	t.Helper()
	g := k.Loader.(GRUB)
	m, vars, err := g.read()
	if err != nil {
		t.Fatal(err)
	}
	if vars["next_entry"] == "" {
		return m.named(vars["saved_entry"])
	}
	if err := g.set(t.Context(), []string{"next_entry="}); err != nil {
		t.Fatal(err)
	}
	return m.named(vars["next_entry"])
}

func TestOnceThenBackThenKept(t *testing.T) {
	k, ctx := testHost(t), t.Context()
	if err := k.Able(); err != nil {
		t.Fatal(err)
	}
	if is, err := k.Default(); is != newer || err != nil {
		t.Errorf("by default %s boots, %v; want the menu's first", is, err)
	}
	if err := k.Once(ctx, newer, running); err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{newer, running, running} {
		if got := boots(t, k); got != want {
			t.Errorf("boot %d takes %s, want %s", i+1, got, want)
		}
	}
	if err := k.Keep(ctx, newer); err != nil {
		t.Fatal(err)
	}
	if got := boots(t, k); got != newer {
		t.Errorf("proven, and %s boots", got)
	}
	if vars, err := k.Loader.(GRUB).variables(); vars["saved_entry"] != "" || err != nil {
		t.Errorf("%v, %v: kernels that come later are no longer the default, as they were before", vars, err)
	}
}

// TestWhatItsOwnerPinned stays a pin.
func TestWhatItsOwnerPinned(t *testing.T) {
	k, ctx := testHost(t), t.Context()
	if err := k.Loader.(GRUB).set(ctx, []string{"saved_entry=1>2"}); err != nil {
		t.Fatal(err)
	}
	if is, err := k.Default(); is != running || err != nil {
		t.Fatalf("default %s, %v", is, err)
	}
	if err := k.Once(ctx, newer, running); err != nil {
		t.Fatal(err)
	}
	if err := k.Keep(ctx, newer); err != nil {
		t.Fatal(err)
	}
	if vars, err := k.Loader.(GRUB).variables(); !strings.Contains(vars["saved_entry"], newer) || err != nil {
		t.Errorf("variables %v, %v", vars, err)
	}
}

// TestMenuThatIsBeingWritten: update-grub writes in place, so for a moment only a part is there. That
// must not look like a boot loader that cannot do what is ordered.
func TestMenuThatIsBeingWritten(t *testing.T) {
	k := testHost(t)
	path := filepath.Join(k.Root, "boot/grub/grub.cfg")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		for _, part := range []string{"", string(text[:200])} {
			put(t, k, "boot/grub/grub.cfg", part)
			go func() {
				time.Sleep(time.Second)
				put(t, k, "boot/grub/grub.cfg", string(text))
			}()
			if err := k.Able(); err != nil {
				t.Errorf("after a moment it is not able: %v", err)
			}
			synctest.Wait()
		}
		put(t, k, "boot/grub/grub.cfg", string(text[:200]))
		if err := k.Able(); !errors.Is(err, ErrForNow) || !strings.Contains(err.Error(), "update-grub") {
			t.Errorf("a menu that was cut off: %v", err)
		}
	})
}

// TestMenuWithAPassword: where GRUB has users, only what everybody may boot can be ordered. Debian's submenu is
// not, also where its entries are.
func TestMenuWithAPassword(t *testing.T) {
	const head = "set superusers=\"root\"\npassword_pbkdf2 root grub.pbkdf2.x\n"
	menu := func(submenu, entry string) menu {
		return readMenu(t, head+"menuentry 'Debian' --unrestricted {\n linux /vmlinuz-"+newer+" ro\n}\nsubmenu 'More' "+submenu+"{\n"+
			"menuentry 'Debian, "+newer+"' "+entry+"{\n linux /vmlinuz-"+newer+" ro\n}\nmenuentry 'Debian, "+running+"' "+entry+"{\n linux /vmlinuz-"+running+" ro\n}\n}\n")
	}
	open := "--unrestricted "
	if e, err := menu("", open).entry(newer); err != nil || e.path != "Debian" {
		t.Errorf("the newest kernel boots by the first entry alone: %+v, %v", e, err)
	}
	if _, err := menu("", open).entry(running); err == nil || !strings.Contains(err.Error(), "password") {
		t.Errorf("the other kernel is behind a password: %v", err)
	}
	if e, err := menu(open, open).entry(running); err != nil || !strings.HasPrefix(e.path, "More>") {
		t.Errorf("a submenu for everybody: %+v, %v", e, err)
	}
	if _, err := menu(open, "").entry(running); err == nil {
		t.Error("an entry behind a password is taken")
	}
}

func readMenu(t *testing.T, text string) menu {
	t.Helper()
	script, err := parseScript(text)
	if err != nil {
		t.Fatal(err)
	}
	e, err := grubConfig{script: script, file: func(string) (string, bool) { return "", false }}.evaluate(nil)
	if err != nil {
		t.Fatal(err)
	}
	return newMenu(e)
}

func TestMenuNames(t *testing.T) {
	text, err := os.ReadFile("testdata/grub.cfg")
	if err != nil {
		t.Fatal(err)
	}
	m := readMenu(t, string(text))
	for name, want := range map[string]string{
		"": newer, "0": newer, "1": newer, "1>2": running, "1>3": "6.1.0-54-amd64", "gone": newer,
		"gnulinux-advanced-0f0f>gnulinux-6.1.0-55-amd64-advanced-0f0f":                       running,
		"Advanced options for Debian GNU/Linux>Debian GNU/Linux, with Linux 6.1.0-55-amd64":  running,
		"gnulinux-advanced-0f0f>Debian GNU/Linux, with Linux 6.1.0-56-amd64 (recovery mode)": newer,
	} {
		if got := m.named(name); got != want {
			t.Errorf("%q boots %s, want %s", name, got, want)
		}
	}
}

// TestWhatIsInTheWay: each is found before anything is changed, and says what to do.
func TestWhatIsInTheWay(t *testing.T) {
	for _, tc := range []struct {
		name   string
		kernel string
		change func(*testing.T, *Kernels)
		want   string
	}{
		{"nothing", newer, func(*testing.T, *Kernels) {}, ""},
		{"a path for a name", "x/../../etc", func(*testing.T, *Kernels) {}, "invalid kernel name"},
		{"no GRUB", newer, func(t *testing.T, k *Kernels) { os.Remove(filepath.Join(k.Root, "boot/grub/grub.cfg")) }, "does not boot with GRUB"},
		{"no variables", newer, func(t *testing.T, k *Kernels) { os.Remove(filepath.Join(k.Root, "boot/grub/grubenv")) }, "environment file is missing"},
		{"GRUB_DEFAULT=0", newer, func(t *testing.T, k *Kernels) { change(t, k, "boot/grub/grub.cfg", `="${saved_entry}"`, `="0"`) }, "GRUB_DEFAULT=saved is not set"},
		{"no next_entry", newer, func(t *testing.T, k *Kernels) { change(t, k, "boot/grub/grub.cfg", `="${next_entry}"`, `="0"`) }, "ignores or overrides next_entry"},
		{"hangs in a panic", newer, func(t *testing.T, k *Kernels) { change(t, k, "boot/grub/grub.cfg", `panic=30`, ``) }, "lacks panic=SECONDS"},
		{"no way back", newer, func(t *testing.T, k *Kernels) { change(t, k, "boot/grub/grub.cfg", "vmlinuz-"+running, "vmlinuz-1") }, "no fallback"},
		{"no initrd", newer, func(t *testing.T, k *Kernels) { put(t, k, "boot/initrd.img-"+newer, "") }, "has no initrd"},
		{"no modules", newer, func(t *testing.T, k *Kernels) { put(t, k, "lib/modules/"+newer+"/modules.dep", "") }, "has no modules"},
		{"not in the menu", newer, func(t *testing.T, k *Kernels) { change(t, k, "boot/grub/grub.cfg", "vmlinuz-"+newer, "vmlinuz-1") }, "menu has no entry for kernel"},
		{"a driver in extra", newer, func(t *testing.T, k *Kernels) { put(t, k, "lib/modules/"+running+"/extra/zfs/zfs.ko.xz", "x") }, "has for " + running + ": zfs;"},
		{"a driver that moved into the kernel", newer, func(t *testing.T, k *Kernels) {
			put(t, k, "lib/modules/"+running+"/updates/dkms/net-drv.ko", "x")
			put(t, k, "lib/modules/"+newer+"/kernel/drivers/net/net_drv.ko.xz", "x")
		}, ""},
		{"a driver that is built in now", newer, func(t *testing.T, k *Kernels) {
			put(t, k, "lib/modules/"+running+"/extra/netdrv.ko", "x")
			put(t, k, "lib/modules/"+newer+"/modules.builtin", "kernel/drivers/net/netdrv.ko\n")
		}, ""},
		{"a driver that replaces the kernel's own", newer, func(t *testing.T, k *Kernels) {
			put(t, k, "lib/modules/"+running+"/updates/dkms/netdrv.ko", "x")
			put(t, k, "lib/modules/"+running+"/modules.order", "kernel/drivers/net/netdrv.ko\n")
			put(t, k, "lib/modules/"+newer+"/kernel/drivers/net/netdrv.ko", "x")
		}, "has for " + running + ": netdrv;"},
		{"a driver by DKMS", newer, func(t *testing.T, k *Kernels) { put(t, k, "lib/modules/"+running+"/updates/dkms/zfs.ko", "x") }, "has for " + running + ": zfs;"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			k := testHost(t)
			tc.change(t, k)
			release, err := k.Prepare(t.Context(), tc.kernel, kernel.ID{Release: running, Version: "#1 SMP Debian 6.1.192-1"})
			switch {
			case tc.want == "" && (err != nil || release != newer):
				t.Errorf("got %s, %v", release, err)
			case tc.want != "" && (err == nil || !strings.Contains(err.Error(), tc.want)):
				t.Errorf("got %s, %v, want %q", release, err, tc.want)
			}
		})
	}
}
