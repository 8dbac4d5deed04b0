package boot

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/reason"
)

// KexecError is a known reason why a host cannot use kexec.
type KexecError struct {
	Code   reason.Code
	Detail string
}

func (e *KexecError) Error() string { return e.Detail }

// KexecCode returns the code of an error of CanKexec, LoadKexec or Kexec, or "" for nil.
func KexecCode(err error) reason.Code {
	if e, ok := errors.AsType[*KexecError](err); ok {
		return e.Code
	} else if err != nil {
		return reason.KexecLoadFailed
	}
	return ""
}

// The kernel has one slot for an image, and does not record who filled it. kexecMark exists from
// before afloat loads an image until after it has unloaded it, and has the stamp of a complete one.
// Like the image, it survives the agent and a soft reboot, but no boot.
const kexecMark, kexecLoaded = "run/afloat-kexec", "sys/kernel/kexec_loaded"

// The scripts run outside the sandbox and may outlive the agent, so they take a lock.
// Their first arguments are the paths of kexecMark and kexecLoaded.
const (
	lockSlot = `set -e; umask 077; mark=$1 loaded=$2; shift 2; exec 9>"$mark.lock"; flock 9; `
	// kexec takes one initrd. The kernel reads concatenated archives that are aligned to four bytes.
	loadImage = lockSlot + `stamp=$1 line=$2 kernel=$3 initrd=$4; shift 3; ` +
		`[ -e "$mark" ] || [ "$(cat "$loaded")" = 0 ] || { echo another program has loaded an image >&2; exit 1; }; ` +
		`: >"$mark"; trap 'rm -f "$mark.initrd"' EXIT; ` +
		`if [ $# -gt 1 ]; then initrd=$mark.initrd; : >"$initrd"; ` +
		`for part; do cat "$part" >>"$initrd"; head -c $((-$(wc -c <"$initrd") & 3)) /dev/zero >>"$initrd"; done; fi; ` +
		`kexec --load --kexec-syscall-auto "$kernel" "--initrd=$initrd" "--command-line=$line" 9>&-; echo "$stamp" >"$mark"`
	unloadImage = lockSlot + `[ -e "$mark" ] || exit 0; ` +
		`[ "$(cat "$loaded")" = 0 ] || kexec --unload --kexec-syscall-auto 9>&-; rm -f "$mark" "$mark.initrd"`
)

func (k *Kernels) onSlot(ctx context.Context, script string, args ...string) error {
	_, err := k.Run(ctx, "sh", append([]string{"-c", script, "sh", filepath.Join(k.Root, kexecMark), filepath.Join(k.Root, kexecLoaded)}, args...)...)
	return err
}

// value returns the contents of a small file, or "" if it cannot be read.
func (k *Kernels) value(name string) string {
	text, _ := readFile(filepath.Join(k.Root, name))
	return strings.TrimSpace(text)
}

func (k *Kernels) hasAny(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return exists(filepath.Join(k.Root, name)) })
}

// HoldsKexec reports whether afloat may have an image loaded.
func (k *Kernels) HoldsKexec() bool { return k.hasAny(kexecMark) }

func (k *Kernels) foreignImage() bool { return k.value(kexecLoaded) == "1" && !k.HoldsKexec() }

var sealedKey = lazy.Regexp(`(?m)^[^#\n]*tpm2-device=`)

// CanKexec returns why a kernel cannot be started by kexec, or nil. Only LoadKexec shows whether its signature is accepted.
func (k *Kernels) CanKexec(release string) error {
	_, err := k.kexecImage(release)
	return err
}

func (k *Kernels) kexecImage(release string) (Image, error) {
	switch {
	case InContainer(k.Root):
		return Image{}, &KexecError{reason.KexecUnavailable, "the host is a container"}
	case k.value("proc/sys/kernel/kexec_load_disabled") != "0":
		return Image{}, &KexecError{reason.KexecUnavailable, "kexec is disabled: kernel.kexec_load_disabled is not 0"}
	case sealedKey().MatchString(k.value("etc/crypttab") + "\n" + k.value("proc/cmdline")):
		return Image{}, &KexecError{reason.KexecUnavailable, "a disk key is sealed in the TPM, which may not release it after kexec"}
	case !k.hasAny("usr/sbin/kexec", "sbin/kexec", "usr/bin/kexec"):
		return Image{}, &KexecError{reason.KexecNotInstalled, "the package kexec-tools is not installed"}
	case k.hasAny(kexecScript):
		return Image{}, &KexecError{reason.KexecInUse, "/etc/init.d/kexec would start the kernel before services have stopped; upgrade kexec-tools, or mask kexec.service"}
	case k.foreignImage():
		return Image{}, &KexecError{reason.KexecInUse, "another program has loaded a kexec image"}
	}
	image, err := k.Image(release)
	if err != nil {
		return image, &KexecError{reason.KexecEntryUnknown, fmt.Sprintf("cannot use the boot entry of kernel %s: %v", release, err)}
	}
	return image, nil
}

// stamp changes with the command line, and when a file is written.
func (i Image) stamp() string {
	text := []byte(i.CommandLine)
	for _, file := range append([]string{i.Kernel}, i.Initrds...) {
		if info, err := os.Stat(file); err == nil {
			text = fmt.Appendln(text, file, info.Size(), info.ModTime().UnixNano())
		}
	}
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

// LoadKexec loads a kernel as its boot entry says, unless exactly that is loaded. The caller ends
// with Kexec or UnloadKexec, also after an error.
func (k *Kernels) LoadKexec(ctx context.Context, release string) error {
	image, err := k.kexecImage(release)
	if err != nil {
		return err
	}
	stamp := image.stamp()
	if k.value(kexecLoaded) == "1" && k.value(kexecMark) == stamp {
		return nil
	}
	if err := k.onSlot(ctx, loadImage, append([]string{stamp, image.CommandLine, image.Kernel}, image.Initrds...)...); err != nil {
		return fmt.Errorf("load kernel %s: %w", release, err)
	}
	return nil
}

// UnloadKexec unloads afloat's image, if there is one.
func (k *Kernels) UnloadKexec(ctx context.Context) error {
	if !k.HoldsKexec() {
		return nil
	}
	if err := k.onSlot(ctx, unloadImage); err != nil {
		return fmt.Errorf("unload the kexec image: %w", err)
	}
	return nil
}

// Kexec begins a shutdown that ends in the loaded image.
func (k *Kernels) Kexec(ctx context.Context) error { return k.shutDown(ctx, "kexec") }

// StartedByLoader reports whether a boot loader started the running kernel. After Kexec, that means a reset.
func (k *Kernels) StartedByLoader() bool {
	return slices.ContainsFunc(strings.Fields(k.value("proc/cmdline")), addedByLoader)
}

// addedByLoader reports whether a kernel parameter is the one that GRUB or systemd-boot adds to an entry's own.
func addedByLoader(parameter string) bool {
	return strings.HasPrefix(parameter, "BOOT_IMAGE=") || strings.HasPrefix(parameter, "initrd=")
}

// kexecScript exists where the init scripts of Debian's kexec-tools are active. At every reboot
// they start whichever image is loaded, and may first load one themselves.
const kexecScript = "run/systemd/generator.late/kexec.service"

// bypassKexecScripts makes the next reboot go through the firmware despite those scripts.
func (k *Kernels) bypassKexecScripts(ctx context.Context) error {
	if !k.hasAny(kexecScript) {
		return nil
	}
	if k.value(kexecLoaded) == "1" { // whoever loaded the image, a reboot through the firmware discards it
		if err := k.onSlot(ctx, lockSlot+"kexec --unload --kexec-syscall-auto 9>&-"); err != nil {
			return fmt.Errorf("%w: cannot unload the kexec image, which /etc/init.d/kexec would start instead of the boot loader: %w", ErrForNow, err)
		}
	}
	// The scripts remove the file when they obey it.
	const script = `for f in "$1"/etc/default/kexec "$1"/etc/default/kexec.d/*; do [ ! -f "$f" ] || . "$f"; done; ` +
		`[ "$LOAD_KEXEC" != true ] || : >"$1/no-kexec-reboot"`
	_, err := k.Run(ctx, "sh", "-c", script, "sh", k.Root)
	return err
}

// ResetsHang returns why no watchdog would reset the host if a kernel hung after kexec, or nil.
func (k *Kernels) ResetsHang(ctx context.Context) error {
	is, err := k.properties(ctx, "--property=RuntimeWatchdogUSec,KExecWatchdogUSec,WatchdogDevice")
	if err != nil {
		return err
	}
	device := filepath.Base(is["WatchdogDevice"])
	if device == "." || device == "watchdog" {
		device = "watchdog0"
	}
	var todo []string
	switch class := "sys/class/watchdog/" + device; {
	case !k.hasAny(class) && k.hasAny("sys/module/ipmi_watchdog"): // it has no class device, and stays armed
	case !k.hasAny(class) || k.value(class+"/identity") == "Software Watchdog":
		todo = append(todo, "load the driver of a hardware watchdog")
	case k.value("sys/module/watchdog/parameters/stop_on_reboot") != "0":
		todo = append(todo, "boot with watchdog.stop_on_reboot=0")
	}
	for _, s := range [][2]string{{"RuntimeWatchdogUSec", "RuntimeWatchdogSec=1min"}, {"KExecWatchdogUSec", "KExecWatchdogSec=5min"}} {
		if is[s[0]] == "" || is[s[0]] == "0" {
			todo = append(todo, "set "+s[1]+" in /etc/systemd/system.conf")
		}
	}
	if len(todo) > 0 {
		return errors.New(strings.Join(todo, ", "))
	}
	return nil
}
