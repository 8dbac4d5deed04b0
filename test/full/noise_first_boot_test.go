package full

import "testing"

// firstBootSocket installs only the units of cloud-init, so that nothing looks for a data source.
// The generator stands in for cloud-init's own, which also enables the target unless that file exists.
const firstBootSocket = `dpkg -i /lab/afloat-agent.deb
mkdir -p /root/cloud-init /etc/cloud /etc/systemd/system-generators
dpkg-deb --extract /root/cloud-init.deb /root/cloud-init
for unit in cloud-init.target cloud-init-hotplugd.socket cloud-init-hotplugd.service; do
  find /root/cloud-init -name $unit -exec cp {} /usr/lib/systemd/system/ ';'
done
cat >/etc/systemd/system-generators/cloud-init <<'END'
#!/bin/sh
[ ! -e /etc/cloud/cloud-init.disabled ] || exit 0
mkdir -p "$2/multi-user.target.wants"
ln -s /usr/lib/systemd/system/cloud-init.target "$2/multi-user.target.wants/"
END
chmod 755 /etc/systemd/system-generators/cloud-init
systemctl enable --quiet cloud-init-hotplugd.socket
systemctl start cloud-init.target`

// TestNoiseFirstBootSocket reboots a host whose installer has disabled cloud-init during the first boot, as Ubuntu's does.
func TestNoiseFirstBootSocket(t *testing.T) {
	const socketState = "systemctl is-active cloud-init-hotplugd.socket || true"
	onlyInASuite(t)
	t.Parallel()
	f := bareContainers(t, 1, noiseImage)
	h := f.Hosts()[0]
	t.Cleanup(f.logAgentsOnFailure)
	f.put(h, "cloud-init.deb", f.debianFiles("cloud-init")[0])
	f.script(h, firstBootSocket+"\ntouch /etc/cloud/cloud-init.disabled")
	f.newServer(f.Hosts())
	f.makeRebootable()
	f.prints(h, socketState, "active")

	f.rests(f.start("name: first\ntarget: {reboot: always}\nunavailable: 1\n"+shortWaves(0)), f.allDone())
	f.prints(h, socketState, "inactive")
}
