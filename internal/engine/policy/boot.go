package policy

import (
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// MayReboot reports whether hosts may reboot after the installation.
func (o *PackageOptions) MayReboot() bool {
	return o.Then == packages.ThenReboot || o.Then == packages.ThenRestartOrReboot
}

// readBoot reads the keys that shorten reboots. It needs the debt and the package options.
func (p *Policy) readBoot(d *document) error {
	boot, err := oneOf(d.Boot, wire.BootFirmware, wire.BootFirmware, wire.BootKexec)
	if err != nil {
		return err
	}
	soft, err := oneOf(d.SoftReboot, "false", "true", "false")
	if err != nil {
		return err
	}
	p.Kexec, p.SoftReboot = boot == wire.BootKexec, soft == "true"
	switch {
	case p.Packages.MayReboot():
	case p.SoftReboot && (p.Target.Action != Reboot || p.Target.Name != wire.Needed):
		return d.SoftReboot.errorf(`softReboot applies only to reboots for package updates: set packages.then to restart-or-reboot or reboot, or use the target "reboot: needed"`)
	case p.Kexec && p.Target.Action == Packages:
		return d.Boot.errorf("boot: kexec applies only to rollouts that reboot hosts: set packages.then to restart-or-reboot or reboot")
	case p.Kexec && p.Target.Kind().Effect != wire.NewBoot && p.Fallback != FallbackReboot && p.Debt.Reboot == 0:
		return d.Boot.errorf("boot: kexec applies only to rollouts that reboot hosts: add target.kernel, fallback: reboot or debt")
	}
	return nil
}
