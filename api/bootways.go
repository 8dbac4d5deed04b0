package api

// BootWay is how a host reboots.
type BootWay string

// The ways to reboot.
const (
	BootFirmware BootWay = "firmware" // through the firmware and the boot loader
	BootKexec    BootWay = "kexec"    // the running kernel starts the next one
	BootSoft     BootWay = "soft"     // systemd restarts user space, and the kernel keeps running
)

// BootWays says which short ways to reboot a host supports. Older agents do not report it.
type BootWays struct {
	// Kexec is set if the host can use kexec.
	Kexec bool `json:"kexec,omitempty"`
	// Soft is set if the host can use a soft reboot.
	Soft bool `json:"soft,omitempty"`
	// HangReset is set if a watchdog would reset the host when a kernel hangs after kexec.
	HangReset bool `json:"hang_reset,omitempty"`
	// NoKexec is the code of the reason why Kexec is not set.
	NoKexec string `json:"no_kexec,omitempty"`
}

// Rebooted is how a host rebooted for its latest order.
type Rebooted struct {
	// Nonce identifies the order.
	Nonce string  `json:"nonce,omitempty"`
	Way   BootWay `json:"way,omitempty"`
	// Code identifies the reason why the host did not take a shorter way that its policy allows.
	Code string `json:"code,omitempty"`
	// Detail is text that explains Code.
	Detail string `json:"detail,omitempty"`
}

// PlannedReboot is a group of hosts that would reboot in the same way.
type PlannedReboot struct {
	Way BootWay `json:"way"`
	// Code identifies the reason against a shorter way that the policy allows. With "firmware-sample" and
	// the way "kexec", the hosts use the firmware until the first of them is back.
	Code string `json:"code,omitempty"`
	// Text describes the way and that reason.
	Text string `json:"text"`
	// Hosts are the hosts' names.
	Hosts []string `json:"hosts"`
}

// ShortReboots is what kexec and soft reboots saved.
type ShortReboots struct {
	// Reboots counts the reboots by kexec and the soft reboots.
	Reboots int `json:"reboots"`
	// Measured is the number of those that could be compared with a measured firmware reboot.
	Measured int `json:"measured"`
	// SavedSeconds is the sum of those differences, and may be negative. It is absent if Measured is 0.
	SavedSeconds *int64 `json:"saved_seconds,omitempty"`
}
