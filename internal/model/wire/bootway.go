package wire

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/reason"
)

// BootWay is how a host reboots.
type BootWay string

// The ways, from the longest to the shortest.
const (
	BootFirmware BootWay = "firmware" // through the firmware and the boot loader
	BootKexec    BootWay = "kexec"    // the running kernel starts the next one
	BootSoft     BootWay = "soft"     // systemd restarts user space; the kernel and the boot ID stay
)

// BootWays says which of the short ways a host can take. It is zero while that is unknown, and for older agents.
type BootWays struct {
	Kexec bool `json:"kexec,omitempty" since:"2"`
	Soft  bool `json:"soft,omitempty" since:"2"`
	// HangReset is set if a watchdog would reset the host when a kernel hangs after kexec.
	HangReset bool `json:"hang_reset,omitempty" since:"2"`
	// NoKexec says why Kexec is not set.
	NoKexec reason.Code `json:"no_kexec,omitempty" since:"2"`
}

// Known reports whether the agent has said which ways it can take.
func (w BootWays) Known() bool { return w != BootWays{} }

// Rebooted is the way that a host took to carry out an order.
type Rebooted struct {
	// Nonce is that of the order.
	Nonce string  `json:"nonce,omitempty" since:"2"`
	Way   BootWay `json:"way,omitempty" since:"2"`
	// Code and Detail say why the host did not take a shorter way that the order allows.
	Code   reason.Code `json:"code,omitempty" since:"2"`
	Detail string      `json:"detail,omitempty" since:"2"`
}

// MaxRebootedDetail limits Rebooted.Detail, in bytes.
const MaxRebootedDetail = 300

// Value returns the zero value for nil.
func (r *Rebooted) Value() Rebooted {
	if r == nil {
		return Rebooted{}
	}
	return *r
}

func (r *Report) boundBootWays() error {
	if r.Rebooted != nil {
		r.Rebooted.Detail = Line(r.Rebooted.Detail, MaxRebootedDetail)
	}
	b := r.Rebooted.Value()
	if err := cmp.Or(checkName(string(r.BootWays.NoKexec), maxID), checkName(b.Nonce, maxNonce), checkName(string(b.Way), maxID), checkName(string(b.Code), maxID)); err != nil {
		return fmt.Errorf("way of rebooting: %w", err)
	}
	return nil
}

var (
	// firmwarePackages run before the kernel, so only a boot through the firmware uses and tests them.
	firmwarePackages = lazy.Regexp(`^((grub2?|shim|systemd-boot|u-boot|fwupd)(-.*)?|secureboot-db|dbxtool|flash-kernel|raspi-firmware)$`)
	// kernelPackages are the kernel, and what is loaded only with it.
	kernelPackages = lazy.Regexp(`^(linux-(image|modules|binary|firmware|generic|virtual).*|kernel(-rt|-uek|-64k|-debug)?(-core|-modules.*|-uki.*)?|` +
		`(proxmox|pve)-kernel.*|.*(microcode|ucode).*|firmware-.*|.*-firmware|.*-dkms|kmod-.*|nvidia-(driver|kernel).*|selinux-policy.*)$`)
	// userSpacePackages ask for a reboot only because processes that cannot be restarted use them.
	userSpacePackages = lazy.Regexp(`^((libc6|libc-bin|glibc|dbus|libdbus|systemd|udev|openssl|gnutls|libpam|pam|network-manager|NetworkManager)(-.*)?|` +
		`lib(ssl|gnutls|pam|systemd|udev)[0-9].*)$`)
)

// ShortestWay returns the shortest way that puts updates into effect, and the package or reason that rules out a shorter one.
// updated names the binary packages that an order changes. An unknown entry of p.Reboot rules out a soft reboot.
func ShortestWay(p Pending, updated []string) (way BootWay, because string) {
	way = BootSoft
	if p.Kernel != "" {
		way, because = BootKexec, "kernel "+p.Kernel
	}
	for i, entry := range slices.Concat(p.Reboot, updated) {
		switch name, _, _ := strings.Cut(entry, ":"); { // Debian may add the architecture
		case firmwarePackages().MatchString(name):
			return BootFirmware, entry
		case way != BootSoft, name == "kmod-libs":
		case kernelPackages().MatchString(name), i < len(p.Reboot) && !userSpacePackages().MatchString(name):
			way, because = BootKexec, entry
		}
	}
	return way, because
}

// Choose returns the way that the host takes under an order that allows kexec or a soft reboot, given the
// result of ShortestWay. The code says why it is not the shortest one that the order allows.
func (w BootWays) Choose(kexec, soft bool, shortest BootWay) (BootWay, reason.Code) {
	var code reason.Code
	switch {
	case !soft:
	case shortest != BootSoft:
		code = reason.SoftRebootInsufficient
	case !w.Soft:
		code = reason.SoftRebootUnsupported
	default:
		return BootSoft, ""
	}
	switch {
	case !kexec:
		return BootFirmware, code
	case shortest == BootFirmware:
		return BootFirmware, reason.FirmwareBootNeeded
	case !w.Kexec:
		return BootFirmware, cmp.Or(w.NoKexec, reason.KexecUnavailable)
	}
	return BootKexec, code
}
