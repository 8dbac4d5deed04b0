package boot

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/base/reason"
)

// fakeKexec is a shell function, so that no test can reach the real program. It keeps the image in the host's directory.
const fakeKexec = `kexec() { echo "$1" >>"$root/calls"; [ ! -e "$root/locked-down" ] || { echo Key was rejected >&2; return 1; }
if [ "$1" = --unload ]; then echo 0 >"$loaded"; else echo 1 >"$loaded"; cp "${4#*=}" "$root/initrd"; echo "${5#*=}" >"$root/line"; fi; }; `

// kexecHost returns a host whose newer kernel has a microcode image. systemctl prints the file "show".
func kexecHost(t *testing.T) *Kernels {
	k := efiHost(t)
	change(t, k, entryOf(newer), "initrd /debian/", "options new=1\ninitrd /ucode.img\ninitrd /debian/")
	for name, text := range map[string]string{"boot/efi/ucode.img": "ucode", "usr/sbin/kexec": "x", "run/other": "", kexecLoaded: "0", "proc/sys/kernel/kexec_load_disabled": "0"} {
		put(t, k, name, text)
	}
	k.Run = func(ctx context.Context, name string, args ...string) (string, error) {
		if name != "sh" {
			return k.value("show"), nil
		}
		args[1] = fmt.Sprintf("root=%q; %s%s", k.Root, fakeKexec, args[1])
		return Here(ctx, name, args...)
	}
	return k
}

func TestKexecLoadsTheBootEntry(t *testing.T) {
	k := kexecHost(t)
	must(t, k.LoadKexec(t.Context(), newer))
	must(t, k.LoadKexec(t.Context(), newer))
	if initrd, line := k.value("initrd"), k.value("line"); initrd != "ucode\x00\x00\x00x\x00\x00\x00" || !strings.Contains(line, "root=LABEL=root ro new=1") {
		t.Errorf("loaded initrd %q with %q", initrd, line)
	}
	put(t, k, "boot/efi/ucode.img", "newer ucode")
	must(t, k.LoadKexec(t.Context(), newer))
	must(t, k.UnloadKexec(t.Context()))
	if calls := k.value("calls"); calls != "--load\n--load\n--unload" || k.HoldsKexec() {
		t.Errorf("calls are %q, and the mark exists: %v", calls, k.HoldsKexec())
	}
}

func TestKexecObstacles(t *testing.T) {
	for _, c := range []struct {
		file, text string
		want       reason.Code
	}{
		{kexecLoaded, "1", reason.KexecInUse},
		{"locked-down", "", reason.KexecLoadFailed},
		{"proc/sys/kernel/kexec_load_disabled", "1", reason.KexecUnavailable},
		{"etc/crypttab", "root /dev/vda2 - tpm2-device=auto", reason.KexecUnavailable},
		{"boot/efi/ucode.img", "", reason.KexecEntryUnknown},
	} {
		k := kexecHost(t)
		put(t, k, c.file, c.text)
		before := k.value(kexecLoaded)
		err := k.LoadKexec(t.Context(), newer)
		must(t, k.UnloadKexec(t.Context()))
		if KexecCode(err) != c.want || k.value(kexecLoaded) != before || k.HoldsKexec() {
			t.Errorf("%s: got %v after %q, want %s and an unchanged slot", c.file, err, k.value("calls"), c.want)
		}
	}
}

func TestKexecImageOfGRUB(t *testing.T) {
	linux, initrd := "linux /boot/vmlinuz-"+newer+" ro", "\ninitrd /boot/ucode.img /boot/initrd.img-"+newer
	whole := "{/boot/vmlinuz-" + newer + " [/boot/ucode.img /boot/initrd.img-" + newer + "] ro}"
	for body, want := range map[string]string{
		linux + initrd:                                whole,
		linux + " $vt_handoff" + initrd:               whole,
		strings.ReplaceAll(linux+initrd, "/boot", ""): whole,
		linux + " $extra" + initrd:                    "depends on a variable",
		linux + ` a="b c"` + initrd:                   "quotes",
		linux + "\nif [ $x ]; then" + initrd + "; fi": "under a condition",
		linux + initrd + "\ndevicetree /dtb":          "devicetree",
		linux + initrd + " (hd1)/more":                "was not found",
	} {
		k := hostWith(t, withEntries(t, "menuentry new {\n"+body+"\n}\n"))
		put(t, k, "boot/ucode.img", "x")
		if got := strings.ReplaceAll(fmt.Sprint(k.Image(newer)), k.Root, ""); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", body, got, want)
		}
	}
	if image, err := hostWith(t, fixture(t, "debian.cfg")).Image(newer); err != nil || !strings.HasPrefix(image.CommandLine, "root=") {
		t.Errorf("Debian's menu: %v, %v", image, err)
	}
	e := readEntry("a", "linux /k\ninitrd /a /b $tuned_initrd\noptions $kernelopts ${tuned_params}", map[string]string{"kernelopts": "ro", "tuned_params": "skew_tick=1", "tuned_initrd": "/c"})
	if got := fmt.Sprint(e.loads.initrds, e.args); got != "[/a /b /c] [ro skew_tick=1]" {
		t.Errorf("an entry with variables: %s", got)
	}
}

func TestKexecIsRefusedBesideTheInitScript(t *testing.T) {
	k := kexecHost(t)
	must(t, k.CanKexec(newer))
	put(t, k, kexecScript, "x")
	if err := k.CanKexec(newer); KexecCode(err) != reason.KexecInUse {
		t.Errorf("got %v, want kexec-in-use", err)
	}
}

func TestKexecScriptsAreBypassed(t *testing.T) {
	k := kexecHost(t)
	put(t, k, kexecScript, "x")
	for _, load := range []bool{false, true} {
		put(t, k, "etc/default/kexec", fmt.Sprintf("LOAD_KEXEC=%v\n", load))
		if must(t, k.Reboot(t.Context())); k.hasAny("no-kexec-reboot") != load {
			t.Errorf("LOAD_KEXEC=%v: /no-kexec-reboot is wrong", load)
		}
	}
	put(t, k, kexecLoaded, "1")
	if err := k.Reboot(t.Context()); err != nil || k.value(kexecLoaded) != "0" {
		t.Errorf("another program's image would be started, or stops the reboot: %v", err)
	}
	put(t, k, kexecLoaded, "1")
	put(t, k, "locked-down", "")
	if err := k.Reboot(t.Context()); !errors.Is(err, ErrForNow) {
		t.Errorf("with an image that cannot be unloaded: %v", err)
	}
}

func TestKexecHangNeedsAWatchdog(t *testing.T) {
	k := kexecHost(t)
	for _, step := range [][3]string{
		{"hardware watchdog", "sys/class/watchdog/watchdog0/identity", "Software Watchdog"},
		{"hardware watchdog", "sys/class/watchdog/watchdog0/identity", "iTCO_wdt"},
		{"stop_on_reboot=0", "sys/module/watchdog/parameters/stop_on_reboot", "0"},
		{"RuntimeWatchdogSec", "show", "RuntimeWatchdogUSec=1min\nKExecWatchdogUSec=0"},
		{"KExecWatchdogSec", "show", "RuntimeWatchdogUSec=1min\nKExecWatchdogUSec=5min"},
	} {
		if err := k.ResetsHang(t.Context()); !strings.Contains(fmt.Sprint(err), step[0]) {
			t.Errorf("got %v, want advice on %s", err, step[0])
		}
		put(t, k, step[1], step[2])
	}
	must(t, k.ResetsHang(t.Context()))
}

func TestSoftRebootStaysOnItsRoot(t *testing.T) {
	k := kexecHost(t)
	if k.CanSoftReboot() == nil {
		t.Error("allowed without soft-reboot.target")
	}
	put(t, k, "usr/lib/systemd/system/soft-reboot.target", "x")
	must(t, os.Mkdir(filepath.Join(k.Root, "run/nextroot"), 0o755))
	must(t, k.CanSoftReboot())
	if put(t, k, "run/nextroot/etc/os-release", "x"); k.CanSoftReboot() == nil {
		t.Error("allowed with another root file system")
	}
}

func TestKexecIsToldFromAReset(t *testing.T) {
	k := kexecHost(t)
	change(t, k, entryOf(newer), "new=1", "BOOT_IMAGE=/copied")
	must(t, k.LoadKexec(t.Context(), newer))
	for line, want := range map[string]bool{k.value("line"): false, "BOOT_IMAGE=/vmlinuz ro": true, `initrd=\debian\initrd ro`: true} {
		if put(t, k, "proc/cmdline", line); k.StartedByLoader() != want {
			t.Errorf("%q: want %v", line, want)
		}
	}
}
