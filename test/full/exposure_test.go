package full

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/reason"
)

// The exposure suite checks what afloat says about hosts whose package manager offers nothing.

const exposureImage = "--install=debian-security-support,debsecan,unattended-upgrades"

// statusIs waits until "afloat status" has exactly some codes, and returns its text.
func (f *fleet) statusIs(want ...reason.Code) string {
	f.Helper()
	slices.Sort(want)
	var got []reason.Code
	met := polltest.Within(3*time.Minute, time.Second, func() bool {
		out, _ := f.try("status", "--output", "json") // it fails if there are items
		var overview api.Overview
		f.must(json.NewDecoder(strings.NewReader(out)).Decode(&overview))
		got = nil
		for _, a := range overview.Needs {
			got = append(got, reason.Code(a.Code))
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	})
	text, err := f.try("status", "-o", "wide")
	if !met || (err == nil) != (len(want) == 0) {
		f.Fatalf("status has %v, want %v (%v):\n%s", got, want, err, text)
	}
	return text
}

// conditionsAre waits until the hosts have some conditions, in their order.
func (f *fleet) conditionsAre(want ...api.Condition) {
	f.Helper()
	f.soon(fmt.Sprint("the hosts are ", want), func() bool {
		hosts := decode[[]api.Host](f, "host", "list")
		slices.SortFunc(hosts, func(a, b api.Host) int { return strings.Compare(a.Name, b.Name) })
		return slices.EqualFunc(hosts, want, func(h api.Host, c api.Condition) bool { return h.Condition == c })
	})
}

func (f *fleet) contains(text string, parts ...string) {
	f.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			f.Errorf("%q is not in:\n%s", part, text)
		}
	}
}

// vendorArchive makes /srv/vendor an archive of a third party, with the package files that it has.
const vendorArchive = `cd /srv/vendor
for deb in *.deb; do dpkg-deb --field $deb; printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' $deb $(stat -c %s $deb) $(sha256sum <$deb | cut -c 1-64); done >Packages
printf 'Origin: Example Inc\nDate: %s\nSHA256:\n %s %s Packages\n' "$(date -Ru)" $(sha256sum <Packages | cut -c 1-64) $(stat -c %s Packages) >Release
echo 'deb [trusted=yes lang=none] file:/srv/vendor ./' >/etc/apt/sources.list.d/vendor.list
apt-get -q update
`

const (
	upToDate, inNeed, unknown = api.ConditionUpToDate, api.ConditionInNeed, api.ConditionUnknown
	noOtherUpdater            = "systemctl disable --now apt-daily-upgrade.timer\n"
	exposurePolicy            = "name: weekly\ntarget: {packages: security}\nschedule: \"0 3 29 2 *\"\nunavailable: 100%\nwaves: [{size: 1, soak: 0s}, {size: 100%, soak: 0s}]\n"
)

// TestExposureBlindSpots starts with a healthy fleet, and repairs each fault by the step that status names.
func TestExposureBlindSpots(t *testing.T) {
	f := stackFleet(t, 3, exposureImage)
	a, h2, h3 := f.newArchive(), f.Hosts()[1], f.Hosts()[2]
	f.everywhere("systemctl unmask apt-daily-upgrade.timer\nsystemctl enable apt-daily-upgrade.timer") // as on a host outside the lab
	a.publish(f.tool(oldApp))
	a.install(f.tool(oldApp), f.deb("vendor-agent", oldApp, "", map[string]string{"usr/share/vendor/version": oldApp}))
	f.conditionsAre(upToDate, upToDate, upToDate)
	f.statusIs()

	f.afloat("apply", f.policyFile(exposurePolicy))
	f.contains(f.statusIs(reason.OtherUpdater), "3 hosts", "unattended-upgrades also installs updates", strings.TrimSpace(noOtherUpdater))
	f.everywhere(noOtherUpdater)
	f.statusIs()

	f.script(h2, "mkdir /srv/vendor; : >/etc/apt/sources.list")
	a.put(h2, "vendor.deb", f.deb("vendor-agent", newApp, "", map[string]string{"usr/share/vendor/version": newApp}))
	f.script(h2, "mv /root/vendor.deb /srv/vendor\n"+vendorArchive)
	f.script(h3, `cp /usr/lib/os-release /root; sed -i 's/VERSION_ID=.*/VERSION_ID="10"/' /usr/lib/os-release; systemctl restart afloat-agent`)
	f.conditionsAre(upToDate, unknown, unknown)
	f.contains(f.statusIs(reason.NoSecuritySource, reason.EndOfLife), "h2: apt has no source of security updates", "bookworm-security", "h3: the security support of debian 10 ended on 2024-06-30")
	f.afloat("need", "accept", "end-of-life:debian-10", "--until", "30d", "--reason", "it is being replaced")
	f.script(h2, a.subscribe())
	f.statusIs()
	f.conditionsAre(upToDate, inNeed, unknown)
	f.script(h3, "cp /root/os-release /usr/lib; systemctl restart afloat-agent")
	f.conditionsAre(upToDate, inNeed, upToDate)

	f.contains(f.afloat("updates"), "unrated", "Example Inc")
	f.rests(f.runNow(exposurePolicy+"packages: {origins: [example*]}\n"), complete)
	f.hasPackage(h2, "vendor-agent", newApp)
	f.conditionsAre(upToDate, upToDate, upToDate)

	f.afloat("updates", "import", f.trackerFile([]fixedCVE{{"tool", "CVE-2026-99991", newApp}}))
	f.conditionsAre(inNeed, inNeed, inNeed)
	f.contains(f.statusIs(reason.FixNotOffered), "tool 1.0 is installed, and no source of the host offers the fixed version 2.0")
	a.release("tool", f.tool(newApp))
	f.statusIs()
	f.rests(f.runNow(exposurePolicy), complete)
	f.conditionsAre(upToDate, upToDate, upToDate)

	f.script(h2, `echo 'tool 2.0 2026-01-01 abandoned' >>/usr/share/debian-security-support/security-support-ended.deb12; touch /var/lib/dpkg/status`)
	f.contains(f.statusIs(reason.PackageEndOfLife), "h2: the security support of package tool ended on 2026-01-01")
	f.script(h2, "dpkg --remove tool")
	f.statusIs()
}

// TestExposureAfterUpdates has an exploited CVE, an edited configuration file, and a reverted version that returns.
func TestExposureAfterUpdates(t *testing.T) {
	f := stackFleet(t, 2, exposureImage)
	a, h2 := f.newArchive(), f.Hosts()[1]
	configured := func(version string) string {
		return f.deb("aide-lite", version, "", map[string]string{"etc/lite.conf": version + "\n", "DEBIAN/conffiles": "/etc/lite.conf\n"})
	}
	listening := app{program: appListens, postinst: appStarts}
	a.install(configured(oldApp), f.app(oldApp, listening), f.tool(oldApp))
	f.script(h2, "echo mine >/etc/lite.conf")
	a.release("tool", configured(newApp), f.app(newApp, listening), f.tool(newApp))
	f.afloat("updates", "import", f.trackerFile([]fixedCVE{{"aide-lite", "CVE-2026-99991", newApp}}))
	f.soon("the listening service's update ranks first", func() bool {
		needs := decode[api.NeedReport](f, "need", "list").Needs
		return len(needs) == 3 && needs[0].Subject == "app" && needs[0].Listener == "app.service" && needs[0].Hosts.Count == 2
	})

	list := fmt.Sprintf(`{"catalogVersion": "1", "dateReleased": %q, "vulnerabilities": [{"cveID": "CVE-2026-99991"}]}`, time.Now().Format(time.RFC3339))
	f.afloat("updates", "import", filepath.Join(f.writeFiles(map[string]string{"kev.json": list}), "kev.json"))
	f.contains(f.statusIs(reason.CVEExploited), "CVE-2026-99991 is known to be exploited: nothing is fixing it on 2 hosts")
	started := f.nextRollout()
	f.afloat("apply", f.policyFile(exposurePolicy+"packages: {minAge: 7d, exploited: now}\n"))
	id := started()
	f.rests(id, complete)
	for _, h := range f.Hosts() {
		f.hasPackage(h, "aide-lite", newApp)
		f.hasPackage(h, "tool", oldApp)
	}
	f.contains(f.statusIs(reason.UnmergedConfig), "h2: a security update of aide-lite left /etc/lite.conf.dpkg-dist")
	f.script(h2, "rm /etc/lite.conf.dpkg-dist")
	f.statusIs()

	id = f.runNow(exposurePolicy)
	f.rests(id, complete)
	f.afloat("rollout", "revert", id, "--package", "tool", "--reason", "a test")
	f.soon("tool is reverted", func() bool { return len(f.hostsWhere("grep -qx "+oldApp+" /usr/share/tool/version")) == 2 })
	f.statusIs(reason.PackageBlocked)
	f.script(h2, "apt-get -qy install tool")
	f.contains(f.statusIs(reason.PackageBlocked, reason.BadTarget), "tool=2.0 stays on 1 host (h2)")
	explained, _ := f.try("host", "explain", "h2")
	f.contains(explained, "the host has tool=2.0, which is blocked")
}
