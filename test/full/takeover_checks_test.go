package full

import "testing"

// TestTakeoverChecksFirst has hosts on which afloat would do less than the updater that it replaces.
func TestTakeoverChecksFirst(t *testing.T) {
	f := unmanagedHosts(t, 1)
	h := f.Hosts()[0]
	f.newArchive(f.notes("2")).install(f.notes("1"))
	const install = "afloat-agent install --standalone; " + aptPeriodic
	f.expectOutput(h, `dir=/etc/systemd/system/apt-daily-upgrade.service.d; mkdir $dir
printf '[Unit]\nConditionPathExists=!/etc/freeze\n' >$dir/freeze.conf; `+install+"; rm -r $dir", "afloat-agent: cannot take over .*freeze.conf has ConditionPathExists", "ON='1'")
	f.expectOutput(h, "systemctl mask --quiet --now systemd-logind dbus.socket dbus.service; "+install, "afloat-agent: cannot take over .*D-Bus", "ON='1'")
	f.expectOutput(h, `systemctl unmask --quiet systemd-logind dbus.socket dbus.service; systemctl start dbus.socket dbus.service
echo 'APT::Periodic::Download-Upgradeable-Packages "1";' >`+localAptConfig+"; "+install+"; apt-config shell DOWNLOAD APT::Periodic::Download-Upgradeable-Packages", "ON='0'", "DOWNLOAD='0'")
}
