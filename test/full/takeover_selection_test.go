package full

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const clearOrigins = "#clear Unattended-Upgrade::Origins-Pattern;\n"

// unattendedConfigs are additions to Debian's own file, with what unattended-upgrades installs under each.
var unattendedConfigs = []struct{ name, text, want string }{
	{"Debian's default", "", "app_2 db-server_2 editor_2 image-2_2 image_2 libcxx++6_2 libxen_2 ssl-doc_2 ssl_2"},
	{"Allowed-Origins", clearOrigins + `Unattended-Upgrade::Allowed-Origins {
	"${distro_id}:stable-security";
	"${distro_id}ESM:${distro_codename}-infra-security";
//	"${distro_id}:stable-updates";
	"Docker, Inc.:${distro_codename}";
};`, "app_2 db-server_2 docker_2 image-2_2 image_2 libcxx++6_2 libxen_2 ssl-doc_2 ssl_2"},
	{"a blacklist", `Unattended-Upgrade::Package-Blacklist {
	"db-";    // we upgrade the database ourselves
	"ssl$";
	"libcxx\+\+6$";
	"(lib)?xen(store)?";
	"image-.*";
};`, "editor_2 ssl-doc_2"},
	{"every origin", `Unattended-Upgrade::Origins-Pattern:: "o=*";
unattended-upgrade::package-blacklist:: "libx*";`, "app_2 db-server_2 docker_2 editor_2 image-3_3 image_3 ssl-doc_2 ssl_2 zones_2"},
	{"a site and a strict whitelist", clearOrigins + `Unattended-Upgrade {
	Origins-Pattern { "site=localhost"; "o=Debian, n=${distro_codename}-*, c=main"; };
	Package-Whitelist { "docker"; "ssl"; "app"; "zones"; "editor"; };
	Package-Whitelist-Strict "true";
};`, "docker_2 ssl-doc_2 ssl_2 zones_2"},
}

// TestTakeoverSelection compares the versions that a dry run of unattended-upgrades downloads with those that afloat installs.
func TestTakeoverSelection(t *testing.T) {
	f := unmanagedHosts(t, 1)
	h := f.Hosts()[0]
	archives, err := os.ReadFile("testdata/takeover-archives.sh")
	f.must(err)
	f.script(h, string(archives))
	for _, c := range unattendedConfigs {
		f.writeOn(h, localAptConfig, c.text)
		f.script(h, "dpkg -i /srv/old/*.deb; dpkg --purge image-2 image-3; apt-mark hold held; apt-get clean; rm -rf /var/lib/afloat/*")
		f.expectOutput(h, "NEEDRESTART_SUSPEND=1 unattended-upgrade --dry-run --verbose --no-minimal-upgrade-steps", "Packages that will be upgraded", "exit 0")
		theirs := f.script(h, "ls /var/cache/apt/archives | sed -n 's/_all.deb$//p' | LC_ALL=C sort | xargs; apt-get clean")
		exit := "exit 0"
		if !strings.Contains(c.want, "app_2") { // it is selected, but needs an excluded package
			exit = "exit 2"
		}
		f.expectOutput(h, "afloat-agent install --standalone && afloat-agent update", exit)
		ours := f.script(h, `dpkg-query --show --showformat '${Package}_${Version} ${binary:Summary}\n' | sed -n '/_1 /d; s/ takeover$//p' | LC_ALL=C sort | xargs`)
		if ours != theirs || theirs != c.want {
			t.Errorf("%s:\nafloat              %s\nunattended-upgrades %s\nwant                %s", c.name, ours, theirs, c.want)
		}
		f.script(h, "afloat-agent hand-back")
	}
}

// rpmRepository builds versions 1 and 2 of some packages, and returns a tar file. All but the first have a security advisory.
func (f *fleet) rpmRepository(names ...string) string {
	f.Helper()
	advisories := ""
	for _, name := range names[1:] {
		advisories += fmt.Sprintf(`<update type="security"><id>LAB-%s</id><pkglist><collection><package name="%[1]s" epoch="0" version="2" release="1" arch="noarch"/></collection></pkglist></update>`, name)
	}
	dir := f.writeFiles(map[string]string{
		"updateinfo.xml": "<updates>" + advisories + "</updates>",
		"any.spec":       "Name: %{lab_name}\nVersion: %{lab_version}\nRelease: 1\nSummary: test\nLicense: none\nBuildArch: noarch\n%description\n%files\n",
	})
	f.local(dir, "sh", "-ec", `for name in `+strings.Join(names, " ")+`; do for version in 1 2; do
HOME=$PWD rpmbuild -bb --quiet --define "_rpmdir $PWD/base" --define "lab_name $name" --define "lab_version $version" any.spec
done; done
createrepo_c base; modifyrepo_c updateinfo.xml base/repodata; tar cf base.tar base`)
	return filepath.Join(dir, "base.tar")
}

// TestTakeoverDNFAutomatic compares afloat with the real dnf-automatic, and upgrades and removes the agent's RPM.
// Debian has the code of dnf-automatic, but neither its command nor its units.
func TestTakeoverDNFAutomatic(t *testing.T) {
	f := unmanagedHosts(t, 1)
	h := f.Hosts()[0]
	f.put(h, "base.tar", f.rpmRepository("editor", "db-server", "php8", "ssl", "ssl-doc", "locked"))
	f.put(h, "agent.rpm", "../../bin/afloat-agent.rpm")
	f.writeOn(h, "/etc/dnf/automatic.conf", "[commands]\nupgrade_type = security\nrandom_sleep = 600\napply_updates = yes\n\n[emitters]\nemit_via = stdio\n\n[base]\ndebuglevel = 1\nexclude = db-* php[78],\n  ssl")
	f.writeOn(h, "/usr/lib/systemd/system/dnf-automatic.service", "[Service]\nType=oneshot\nExecStart=python3 -c 'import dnf.automatic.main as m; exit(m.main([]))'")
	f.writeOn(h, "/usr/lib/systemd/system/dnf-automatic.timer", "[Timer]\nOnCalendar=Sun 3:00\nRandomizedDelaySec=60m\nPersistent=true\n[Install]\nWantedBy=timers.target")
	const reset, updated = "rpm -U --force /srv/base/noarch/*-1-1.*", "rpm -qa | sed -n 's/-2-1.noarch//p' | sort | xargs"
	f.script(h, "dpkg --purge afloat-agent unattended-upgrades\n"+useDnf+`
tar xf /root/base.tar -C /srv
echo 'exclude=locked' >>/etc/dnf/dnf.conf
rpm -i --nodeps /root/agent.rpm
systemctl enable --now dnf-automatic.timer
`+reset+"\nsystemctl start dnf-automatic.service")
	f.prints(h, updated, "ssl-doc")

	before := f.script(h, reset+" >&2\n"+updaterState)
	f.prints(h, updated, "")
	f.expectOutput(h, "afloat-agent install --standalone && afloat-agent update --settle-for=0", `  Schedule: Sun \S+ 03:00:00, plus up to 1h10m`, "exit 0")
	f.prints(h, updated, "ssl-doc")
	f.expectOutput(h, "rpm --reinstall --nodeps /root/agent.rpm && systemctl is-enabled dnf-automatic.timer afloat-update.timer", "disabled\nenabled")
	f.script(h, "rpm -e afloat-agent")
	f.prints(h, updaterState, before)
}
