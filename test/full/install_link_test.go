package full

import (
	"strings"
	"testing"
)

// TestInstallSignInLink installs the server with each package manager. Only a first installation on a terminal prints a link.
func TestInstallSignInLink(t *testing.T) {
	f := unmanagedHosts(t, 1)
	h := f.Hosts()[0]
	f.put(h, "afloat.deb", "../../bin/afloat.deb")
	f.put(h, "afloat.rpm", "../../bin/afloat.rpm")
	const (
		apt   = "NEEDRESTART_SUSPEND=1 apt-get install -y ./afloat.deb"
		purge = "dpkg --purge afloat\n"
		erase = "rpm --erase afloat\n"
	)
	for _, c := range []struct {
		commands, shows string
		link            bool
	}{
		{apt + " | cat", `run "sudo afloat web"`, false},
		// Scripts for the released packages configure the server after its installation.
		{"echo 'advertise: [a.test]' >>/etc/afloat/server.yaml; systemctl restart afloat; afloat token create", "https://a.test:7443", false},
		{"AFLOAT_ADVERTISE=b.test dpkg -i afloat.deb", "only to the first installation", false},
		{purge + "AFLOAT_ADVERTISE=b.test:7443 " + apt, "without a port", true},
		{purge + "echo 'advertise: [a.test]' >/etc/afloat/server.yaml; AFLOAT_ADVERTISE=b.test dpkg -i afloat.deb", "https://a.test:7443", true},
		{purge + "printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d; dpkg -i afloat.deb; rm /usr/sbin/policy-rc.d", "systemctl start afloat", false},
		{purge + "unshare --mount sh -ec 'mount -t tmpfs none /run/systemd; dpkg -i afloat.deb'", "systemd is not running", false},
		{purge + "rpm --install afloat.rpm", "https://10.0.2.15:7443/sign-in", true},
		{erase + "AFLOAT_ADVERTISE=2001:db8::1 dnf --releasever=12 --nogpgcheck --repofrompath=none,/none --setopt=none.skip_if_unavailable=1 install -y ./afloat.rpm", "https://[2001:db8::1]:7443/sign-in", true},
	} {
		screen := f.onTerminal(h, c.commands, 0)
		link := signInLink.FindStringSubmatch(screen)
		if (link != nil) != c.link || !strings.Contains(screen, c.shows) {
			t.Errorf("%s: want %q, and a link: %t", c.commands, c.shows, c.link)
		}
		if link != nil {
			f.script(h, "curl --fail --insecure https://127.0.0.1:7443/sign-in?key="+link[1])
			f.prints(h, "grep -rls "+link[1]+" /var/log /var/lib/dnf || true", "")
		}
	}
}
