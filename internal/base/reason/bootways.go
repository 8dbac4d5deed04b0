package reason

// Why a host takes a longer way to reboot than its policy allows. None of these fails the host.
var (
	KexecUnavailable = Wait.define("kexec-unavailable", "The host reboots through the firmware, because its kernel or its agent does not allow kexec.",
		"Check `kernel.kexec_load_disabled`, and update the agent.")
	KexecNotInstalled = Wait.define("kexec-not-installed", "The host reboots through the firmware, because the program `kexec` is missing.",
		"Install `kexec-tools`.")
	KexecLoadFailed = Wait.define("kexec-load-failed", "The host rebooted through the firmware, because the kernel could not be loaded or started by kexec.",
		"Read the detail. Under Secure Boot, the running kernel must trust the new kernel's signature.")
	KexecEntryUnknown = Wait.define("kexec-entry-unknown", "The host reboots through the firmware, because the initrds or the command line of the boot entry cannot be determined.",
		"None, or simplify the boot entry that the detail names.")
	KexecInUse = Wait.define("kexec-in-use", "The host reboots through the firmware, because another program loads kexec images.",
		"Run `kexec --unload`, or set `LOAD_KEXEC=false` in `/etc/default/kexec`.")
	KexecUnreliable = Wait.define("kexec-unreliable", "The host reboots through the firmware, because it hung or was unhealthy after kexec.",
		"None. To try kexec again, remove `/var/lib/afloat/no-kexec-reboot` on the host.")
	FirmwareBootNeeded = Wait.define("firmware-boot-needed", "The host reboots through the firmware, because the update changes the boot loader or is being reverted.",
		"None.")
	FirmwareSample = Wait.define("firmware-sample", "The host reboots through the firmware, because no comparable host has yet booted the new kernel that way.",
		"None. Hosts that start after the first has passed its health checks use kexec.")
	SoftRebootUnsupported = Wait.define("soft-reboot-unsupported", "The host reboots fully, because it has systemd before 254, an older agent or another root file system in `/run/nextroot`, or because a soft reboot once broke it.",
		"None. `afloat host check -o wide` names the cause.")
	SoftRebootInsufficient = Wait.define("soft-reboot-insufficient", "The host reboots fully, because a kernel, microcode or another pending update needs that.",
		"None.")
	SoftRebootFailed = Wait.define("soft-reboot-failed", "The host rebooted fully, because the soft reboot did not happen, left processes that run replaced code, or left the host unhealthy.",
		"Read the detail. Look for units with `SurviveFinalKillSignal=yes`.")
)
