package state

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// BootClass identifies the hosts whose boots are comparable.
type BootClass struct {
	Platform   packages.Platform `json:"platform"`
	Hardware   string            `json:"hardware,omitempty"`
	SecureBoot string            `json:"secure_boot,omitempty"`
}

// BootClassOf returns the class of a host.
func BootClassOf(labels fleet.Labels, f wire.Facts) BootClass {
	return BootClass{f.Platform().Major(), labels["hardware"], f.SecureBoot}
}

// FirmwareBoot is a kernel that a class of hosts has booted through the firmware.
type FirmwareBoot struct {
	BootClass
	Kernel kernel.ID `json:"kernel"`
}

// maxFirmwareBoots bounds the state. Forgetting an entry only costs another sample.
const maxFirmwareBoots = 500

func (s *State) noteFirmwareBoot(b FirmwareBoot) {
	if b != (FirmwareBoot{}) && !slices.Contains(s.firmware, b) {
		s.firmware = slices.Concat(s.firmware[max(0, len(s.firmware)-maxFirmwareBoots+1):], []FirmwareBoot{b})
	}
}

// FirmwareBooted reports whether a host of a class has come back healthy from a firmware boot of a kernel.
// name is a release, or a package version in the flavour of the running release.
func (s *State) FirmwareBooted(class BootClass, name, running string) bool {
	for i := len(s.firmware) - 1; i >= 0; i-- {
		b := s.firmware[i]
		b.Platform = b.Platform.Major() // earlier releases have stored the minor release
		if b.BootClass == class && b.isKernel(name, running) {
			return true
		}
	}
	return false
}

// isKernel reports whether the boot was into the named kernel. A package version names one only together with a flavour.
func (b FirmwareBoot) isKernel(name, running string) bool {
	if b.Kernel.Release == name {
		return true
	}
	return b.Kernel.Named(name) && kernel.Flavour(b.Kernel.Release) == kernel.Flavour(running)
}

// Shortcuts reports whether the order allows kexec and a soft reboot. A revert allows neither,
// because it must not depend on the software that is being reverted.
func (d *Act) Shortcuts(p *policy.Policy) (kexec, soft bool) {
	if d == nil || d.WayBack {
		return false, false
	}
	updates := d.Action == wire.ActionPackages
	if !d.Action.Boots() && !updates {
		return false, false
	}
	plainReboot := d.BootsSame() && p.Target.Action == policy.Reboot
	return p.Kexec && !d.Sample, p.SoftReboot && (updates || plainReboot)
}

// Rebooted returns the way that a host took for this order, or the zero value.
func (d *Act) Rebooted(r *wire.Report) wire.Rebooted {
	if d == nil || r.Rebooted == nil || r.Rebooted.Nonce != d.Nonce {
		return wire.Rebooted{}
	}
	return *r.Rebooted
}

// keepsDebt reports whether a reboot order has ended in the boot of the host's debt, as a soft reboot does.
func (h *Host) keepsDebt(p *policy.Policy, boot uint32) bool {
	return p.SoftReboot && h.Debt != nil && h.Debt.Boot == boot
}
