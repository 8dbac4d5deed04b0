package advisory

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/packages"
)

func TestUnoffered(t *testing.T) {
	d := notices(t, "Debian:12 nginx 1.22-2", "Debian:12 nginx 1.22-3", "Debian:12 openssl 3.0.11-1", "Debian:12 linux 6.1.150-1",
		"Ubuntu:22.04:LTS linux 5.15.0-101.111", "Ubuntu:Pro:22.04:LTS redis 6.0-1+esm1", "Ubuntu:Pro:FIPS-updates:22.04:LTS openssl 3.0.5-1+Fips2",
		"Ubuntu:22.04:LTS linux-aws 6.8.0-1021.23", "Ubuntu:22.04:LTS linux-hwe-6.5 6.5.0-45.45~22.04.1")
	debian, ubuntu := packages.Platform{OS: "debian", Release: "12"}, packages.Platform{OS: "ubuntu", Release: "22.04"}
	for _, c := range []struct {
		name              string
		on                packages.Platform
		installed, origin string
		pending           []string
		want              string
	}{
		{"no source", debian, "nginx=1.22-1", "", nil, "nginx 1.22-3 N-1 N-2"},
		{"fixed", debian, "nginx=1.22-3", "", nil, ""},
		{"offered", debian, "nginx=1.22-1", "", []string{"nginx 1.22-1 1.22-3"}, ""},
		{"a mirror that lags", debian, "nginx=1.22-1", "", []string{"nginx 1.22-1 1.22-2"}, "nginx 1.22-3 N-2"},
		{"a rebuilt binary", debian, "nginx=1.22-1", "", []string{"nginx 1.22-1+b1 1.22-3+b1 1.22-1 1.22-3"}, ""},
		{"a third party's build", debian, "nginx=1.20-1", "nginx.org", nil, ""},
		{"a library of the last release", debian, "openssl=1.1.1-1 openssl=3.0.9-1", "", []string{"openssl 3.0.9-1 3.0.11-1"}, "openssl 3.0.11-1 N-3"},
		{"a signed kernel", debian, "linux=6.1.140-1", "", []string{"linux-signed-amd64 6.1.140-1 6.1.150-1 6.1.140+1 6.1.150+1"}, ""},
		{"a kernel without its metapackage", debian, "linux=6.1.140-1", "", nil, "linux 6.1.150-1 N-4"},
		{"Ubuntu's kernel", ubuntu, "linux=5.15.0-100.110", "", []string{"linux-meta 5.15.0.100.97 5.15.0.101.98"}, ""},
		{"a rolling kernel", ubuntu, "linux-aws=6.8.0-1016.17", "", []string{"linux-meta-aws-6.17 6.8.0-1016.17 6.17.0-1009.9~24.04.2"}, ""},
		{"a rolling kernel that lags", ubuntu, "linux-aws=6.8.0-1016.17", "", []string{"linux-meta-aws 6.8.0-1016.17 6.8.0-1018.20"}, "linux-aws 6.8.0-1021.23 N-8"},
		{"the next HWE kernel", ubuntu, "linux-hwe-6.5=6.5.0-44.44~22.04.1", "", []string{"linux-meta-hwe-6.8 6.5.0.44.44~22.04.1 6.8.0-40.40~22.04.3"}, ""},
		{"the first HWE kernel", ubuntu, "linux=5.15.0-100.110", "", []string{"linux-meta-hwe-5.19 5.15.0.100.97 5.19.0.32.33~22.04.9"}, ""},
		{"only in Pro", ubuntu, "redis=6.0-1", "", nil, "redis 6.0-1+esm1 N-6"},
		{"only for FIPS", ubuntu, "openssl=3.0.2-1", "", nil, ""},
		{"FIPS", ubuntu, "openssl=3.0.5-1+Fips1", "", nil, "openssl 3.0.5-1+Fips2 N-7"},
	} {
		group, list := packages.Group{Origin: packages.Origin{Name: c.origin}}, &packages.List{}
		for release := range strings.FieldsSeq(c.installed) {
			group.Releases = append(group.Releases, packages.Release(release))
		}
		for _, text := range c.pending {
			list.Updates = append(list.Updates, *updateOf(text))
		}
		var got []string
		for _, u := range d.Unoffered(&packages.Installed{Platform: c.on, Groups: []packages.Group{group}}, list) {
			got = append(got, u.Source, u.Fixed)
			for _, a := range u.Advisories {
				got = append(got, a.ID)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestExploitedCVEIsCriticalInAnyPackage(t *testing.T) {
	const list = `{"title": "CISA Catalog", "catalogVersion": "1", "dateReleased": "2026-11-20T10:00:00.123Z", "vulnerabilities": [{"cveID": "CVE-2026-0001", "vendorProject": "Sudo"}]}`
	var b Builder
	must(t, b.AddJSON(strings.NewReader(`{"sudo": {"CVE-2026-0001": {"releases": {"bookworm": {"status": "resolved", "fixed_version": "2", "urgency": "low"}}}}}`), today))
	must(t, b.AddJSON(strings.NewReader("\ufeff"+list), today))
	built, err := b.Data(today)
	must(t, err)
	file, err := built.Encode()
	must(t, err)
	d, err := Decode(bytes.NewReader(file))
	must(t, err)
	on := packages.Platform{OS: "debian", Release: "12"}
	fromDNF := &packages.Update{Installed: "1", Advisories: []packages.Advisory{{ID: "RHSA-2026:1", Severity: "low", CVEs: []string{"CVE-2026-0001"}}}}
	for _, u := range []*packages.Update{updateOf("sudo 1 2"), fromDNF} {
		if all := d.Resolved(on, u); len(all) != 1 || all[0].Severity != "critical" || !d.FixesExploited(on, u) {
			t.Errorf("%v resolves %v, want one critical and exploited advisory", u, all)
		}
	}
	if fromDNF.Advisories[0].Severity != "low" {
		t.Error("the host's list was changed")
	}
	feed := d.ExploitedFeed()
	if stale := []bool{feed.Stale(feed.Date.Add(20 * 24 * time.Hour)), feed.Stale(feed.Date.Add(31 * 24 * time.Hour))}; !slices.Equal(stale, []bool{false, true}) {
		t.Errorf("stale after 20 and 31 days: %v", stale)
	}
	if err := b.AddJSON(strings.NewReader(strings.Replace(list, "CVE-2026-0001", "x", 1)), today); err == nil || !strings.Contains(err.Error(), "entry 1") {
		t.Errorf("an invalid ID gives %v", err)
	}
}

func TestSeverityOfCVSS4(t *testing.T) {
	const v4, v3 = `{"type": "CVSS_V4", "score": "CVSS:4.0/AV:%s/AC:L/AT:N/PR:N/UI:N/VC:H/VI:H/VA:H/SC:N/SI:N/SA:N"}`, `{"type": "CVSS_V3", "score": "CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:N/I:N/A:H"}`
	for scores, want := range map[string]string{fmt.Sprintf(v4, "N"): "critical", fmt.Sprintf(v4, "L"): "high", fmt.Sprintf(v4, "?"): "", fmt.Sprintf(v4, "N") + "," + v3: "medium"} {
		var b Builder
		must(t, b.AddJSON(bytes.NewReader(osv("DEBIAN-CVE-2026-0001", `"severity": [`+scores+`],`, "Debian:12", "2", "").Data), today))
		d, err := b.Data(today)
		must(t, err)
		if got := d.Feeds[0].Advisories[0].Severity; got != want {
			t.Errorf("%s: got %q, want %q", scores, got, want)
		}
	}
}

func TestUnofferedWorkIsBounded(t *testing.T) {
	d := notices(t, "Debian:12 linux 2-1")
	var g packages.Group
	for i := range 500 {
		g.Releases = append(g.Releases, packages.Release(fmt.Sprint("linux=1.", i)))
	}
	all := d.Unoffered(&packages.Installed{Platform: packages.Platform{OS: "debian", Release: "12"}, Groups: []packages.Group{g}}, &packages.List{})
	if len(all) != 1 || cap(all[0].Advisories) != 1 {
		t.Errorf("got %d sources, want one that keeps room for one advisory", len(all))
	}
}
