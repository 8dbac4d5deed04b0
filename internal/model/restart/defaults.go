package restart

import (
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/reason"
)

// agentUnit is restarted by its package, and never by itself.
const agentUnit = "afloat-agent.service"

// Auditd refuses manual restarts on RHEL, but not on Debian.
const Auditd = "auditd.service"

// rebootOnly are the services whose restart would take the bus, the sessions, the network or the disks away from the others.
var rebootOnly = lazy.Regexp(`^(` +
	`dbus(-broker|-daemon)?|(systemd-|e)logind|user@[0-9]*|gdm3?|lightdm|sddm|[klx]dm|display-manager|` +
	`network(ing)?|ifup@.*|NetworkManager|systemd-networkd|wpa_supplicant(@.*)?|ovs-vswitchd|ovsdb-server|openvswitch.*|iscsid` +
	`)\.service$`)

// unsafe are the services that an administrator can restart, at a cost that only the administrator can weigh.
var unsafe = lazy.Regexp(`^(` +
	`ModemManager|bird6?|frr|quagga|zebra|bgpd|ospfd|keepalived|openvpn.*|tinc(@.*)?|wg-quick@.*|strongswan.*|ipsec|` +
	`docker|containerd|crio|podman|kubelet|k[03]s.*|rke2-.*|lxc.*|lxd|incus|snap\.(docker|lxd|microk8s)\..*|` +
	`libvirtd|virtlogd|virtlockd|virtqemud|xendomains|systemd-nspawn@.*|tgt|pacemaker|corosync|sbd|patroni(@.*)?|vault|openbao` +
	`)\.service$`)

// idle are the services that serve nobody between two uses, and that must not be interrupted in one.
var idle = lazy.Regexp(`^(` +
	`(serial-|console-|container-)?getty(@.*)?|autovt@.*|rescue|emergency|` +
	`apt-daily.*|unattended-upgrades|dnf-(automatic|makecache).*|cloud-(init.*|config|final)|rc-local|afloat-(run-.*|packages-.*|update.*|reboot|hook)` +
	`)\.service$`)

// Default returns why afloat leaves a unit running unless restarts.always lists it, or "".
func Default(unit string) reason.Code {
	switch {
	case rebootOnly().MatchString(unit):
		return reason.RestartByReboot
	case unit == agentUnit, unsafe().MatchString(unit), idle().MatchString(unit):
		return reason.RestartUnsafe
	}
	return ""
}

// Idle reports whether a unit only waits, as a login prompt does. Its old code needs nobody's attention.
func Idle(unit string) bool { return unit == agentUnit || idle().MatchString(unit) }

// userControlled are the units of logins, of users' own services and crontabs, and of single connections.
var userControlled = lazy.Regexp(`^(user(-runtime-dir)?@|session-.*\.scope$|cron-.+-([0-9]+|[0-9a-f]{32})\.(service|timer)$|[^@]+@[0-9]+(-[0-9_]+|-[^-]+:[0-9]+){2,}\.service$)`)

// UserControlled reports whether a user or a remote client can make a unit fail, so that it gives no evidence about a change.
func UserControlled(unit string) bool { return userControlled().MatchString(unit) }

var jobRunners = lazy.Regexp(`^((ana|f|in)?crond?|atd|sshd?|dropbear|slurmd)\.service$`)

// RunsUsersJobs reports whether a unit's use of resources is mostly up to the host's users.
func RunsUsersJobs(unit string) bool { return UserControlled(unit) || jobRunners().MatchString(unit) }
