package boot

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/kernel"
)

const uuid = "11111111-2222-3333-4444-555555555555"

func fixture(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name))
	must(t, err)
	return string(text)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// hostWith returns a host with the given menu.
func hostWith(t *testing.T, cfg string) *Kernels {
	t.Helper()
	k := testHost(t)
	put(t, k, "boot/grub/grub.cfg", cfg)
	return k
}

func setVariable(t *testing.T, k *Kernels, assignment string) {
	t.Helper()
	_, err := Here(t.Context(), "grub-editenv", filepath.Join(k.Root, "boot/grub/grubenv"), "set", assignment)
	must(t, err)
}

// grub-emu has no commands that load a kernel, so functions of those names report what would boot.
const reportBoot = `function linux { echo "BOOTS[$1]"; halt; }
function multiboot2 { true; }
function module2 { echo "BOOTS[xen:$1]"; halt; }
set menuentry_id_option=--id
export menuentry_id_option
`

var booted = regexp.MustCompile(`BOOTS\[(xen:)?[^]]*vmlinuz-([^]]*)\]`)

// emulate boots the real GRUB several times from an ext2 image of the host's GRUB directory, to which it
// writes as on a real disk. It returns the release of each boot, with "xen:" before it under Xen.
func emulate(t *testing.T, k *Kernels, times int) string {
	t.Helper()
	work := &Kernels{Root: t.TempDir()}
	tree, image := filepath.Join(work.Root, "tree"), filepath.Join(work.Root, "disk")
	must(t, os.CopyFS(tree, os.DirFS(filepath.Join(k.Root, "boot"))))
	cfg, err := os.ReadFile(filepath.Join(tree, "grub/grub.cfg"))
	must(t, err)
	put(t, work, "tree/grub/grub.cfg", reportBoot+strings.ReplaceAll(string(cfg), "timeout=5", "timeout=0"))
	put(t, work, "map", "(hd0) "+image+"\n")
	_, err = Here(t.Context(), "/sbin/mke2fs", "-q", "-t", "ext2", "-d", tree, image, "1M")
	must(t, err)
	var releases []string
	for range times {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		out, err := Here(ctx, "grub-emu", "--device-map", filepath.Join(work.Root, "map"), "--root", "hd0", "--directory", "/grub")
		cancel()
		m := booted.FindStringSubmatch(out)
		if m == nil {
			t.Fatalf("grub-emu (make setup) booted nothing: %v\n%q", err, out[:min(len(out), 2000)])
		}
		releases = append(releases, m[1]+m[2])
	}
	return strings.Join(releases, " ")
}

func linuxEntry(title, release string) string {
	return "menuentry " + title + " {\n linux /boot/vmlinuz-" + release + " ro panic=30\n}\n"
}

// withEntries returns the usual header, followed by the entries.
func withEntries(t *testing.T, entries string) string {
	t.Helper()
	header, _, _ := strings.Cut(fixture(t, "debian.cfg"), "### BEGIN /etc/grub.d/10_linux")
	return header + entries + "### END /etc/grub.d/10_linux ###\n"
}

// TestRealGRUBFallsBackAndKeeps: the new kernel boots once, then the old one; once confirmed, the new one stays.
func TestRealGRUBFallsBackAndKeeps(t *testing.T) {
	both := func(title string) string {
		return linuxEntry(strings.ReplaceAll(title, "R", newer), newer) + linuxEntry(strings.ReplaceAll(title, "R", running), running)
	}
	for name, cfg := range map[string]string{
		"Debian":              fixture(t, "debian.cfg"),
		"Xen":                 fixture(t, "xen.cfg"),
		"repeated submenu id": withEntries(t, "submenu Tools --id more {\n"+linuxEntry("old", "5.10.0-1-amd64")+"}\nsubmenu Linux --id more {\n"+both("'Linux R'")+"}\n"),
		"repeated entry id":   withEntries(t, both("'Linux R' --id=linux")),
		"nested submenus":     withEntries(t, "submenu 'a>b' {\nsubmenu 'it'\\''s' {\n"+both(`"Linux \"R\""`)+"}\n}\n"),
		"ids that are digits": withEntries(t, both("'Linux R' --id R")),
		"first is no kernel":  withEntries(t, "menuentry Windows {\n chainloader +1\n}\n"+both("'Linux R'")),
		"first is recovery":   withEntries(t, "menuentry Repair { linux /vmlinuz-x-"+newer+" single; }\n"+both("'Linux R'")),
		"entry never defined": withEntries(t, "if [ \"$grub_platform\" = ieee1275 ]; then\n"+linuxEntry("Other", newer)+"fi\n"+linuxEntry("Old", running)+linuxEntry("New", newer)),
		"unrestricted":        withEntries(t, "set superusers=root\nexport superusers\n"+linuxEntry("Locked", newer)+both("'Linux R' --unrestricted")),
	} {
		t.Run(name, func(t *testing.T) {
			k, ctx, via := hostWith(t, cfg), t.Context(), ""
			if name == "Xen" {
				via = "xen:"
				put(t, k, "proc/xen/capabilities", "control_d\n")
			}
			_, err := k.Prepare(ctx, newer, kernel.ID{Release: running})
			must(t, err)
			must(t, k.Once(ctx, newer, running))
			if got, want := emulate(t, k, 2), via+newer+" "+via+running; got != want {
				t.Fatalf("trial and fallback: GRUB boots %s, want %s", got, want)
			}
			setVariable(t, k, "next_entry=")
			must(t, k.Keep(ctx, newer))
			if got := emulate(t, k, 1); got != via+newer {
				t.Errorf("after confirmation GRUB boots %s", got)
			}
		})
	}
}

func TestDefaultAgreesWithRealGRUB(t *testing.T) {
	k := hostWith(t, fixture(t, "xen.cfg"))
	for _, saved := range []string{"", "3", "3>1", "03>01", "3>7", "3>1>5", "1>0>1", "9", "gone", "gnulinux-" + running + "-advanced-" + uuid,
		"gnulinux-advanced-" + uuid + ">gnulinux-" + running + "-advanced-" + uuid,
		"Advanced options for Debian GNU/Linux>Debian GNU/Linux, with Linux " + running,
	} {
		setVariable(t, k, "saved_entry="+saved)
		if got, err := k.Default(); err != nil || got != strings.TrimPrefix(emulate(t, k, 1), "xen:") {
			t.Errorf("saved_entry=%s: got %s, %v; GRUB boots %s", saved, got, err, emulate(t, k, 1))
		}
	}
}

// TestSaveDefault: with GRUB_SAVEDEFAULT=true the real GRUB keeps a kernel that was meant for one boot.
func TestSaveDefault(t *testing.T) {
	k := hostWith(t, fixture(t, "debian.cfg"))
	change(t, k, "boot/grub/grub.cfg", "set timeout=5\n", "set timeout=5\nfunction savedefault {\n if [ -z \"${boot_once}\" ]; then\n saved_entry=\"${chosen}\"\n save_env saved_entry\n fi\n}\n")
	change(t, k, "boot/grub/grub.cfg", "\t\tlinux\t", "\t\tsavedefault\n\t\tlinux\t")
	if _, err := k.Prepare(t.Context(), newer, kernel.ID{Release: running}); err == nil || !strings.Contains(err.Error(), "GRUB_SAVEDEFAULT") {
		t.Errorf("got %v", err)
	}
	must(t, k.Once(t.Context(), newer, running))
	if got := emulate(t, k, 2); got != newer+" "+newer {
		t.Errorf("GRUB boots %s, so the refusal is not needed", got)
	}
}

func TestSyntaxAgreesWithGRUB(t *testing.T) {
	for _, script := range []string{
		"if true; then echo a; elif false; then echo b; else echo c; fi", "function f\n{\n echo ${1}x\n}", "for i in a b; do echo $i; done",
		"menuentry 'a\nb' { true; }", "echo a#b '{' \"}\" \\{ # }", "echo a \\\n b", "while false; do true; done", "echo $\"text\"", "set a=(hd0,1)/x",
		"if true; then echo a", "menuentry a {\n true", "true\n}", "fi", "echo 'a", "echo \"a", "for i in a; do true",
	} {
		k := hostWith(t, withEntries(t, script+"\n"))
		_, real := exec.CommandContext(t.Context(), "grub-script-check", filepath.Join(k.Root, "boot/grub/grub.cfg")).Output()
		if err := k.Able(); (err == nil) != (real == nil) {
			t.Errorf("%q: got %v, grub-script-check: %v", script, err, real)
		}
	}
}
