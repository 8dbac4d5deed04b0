package cve

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/model/kernel"
)

// statuses returns what a document states about a CVE in a Debian binary package, which is how trivy looks it up.
func statuses(v VEX, id ID, pkg string) (out []string) {
	for _, s := range v.Statements {
		if s.Vulnerability.Name == id && slices.Contains(s.Products, Product{"pkg:deb/debian/" + pkg}) {
			out = append(out, s.Status)
		}
	}
	return out
}

func TestVEXNamesBinaryPackages(t *testing.T) {
	d := sample()
	d.Records = append(d.Records, Record{ID: "CVE-2026-0100", Files: []string{"tools/perf/util/x.c"}, Spans: d.Records[0].Spans})
	cloud, trixie := debian, kernel.ID{Release: "6.1.170+deb13-rt-amd64", Version: debian.Version, BuildID: "cc"}
	cloud.Release, cloud.BuildID = "6.1.0-47-cloud-amd64", "bb"
	patched := Host{Live: map[ID]bool{"CVE-2026-0001": true}}
	one := d.NewVEX([]Group{{Kernel: debian, Host: patched, Names: []string{"a"}}}, "test", d.Date)
	two := d.NewVEX([]Group{{Kernel: debian, Host: patched, Names: []string{"a"}}, {Kernel: cloud, Names: []string{"b"}}}, "test", d.Date)
	newer := d.NewVEX([]Group{{Kernel: trixie, Host: patched, Names: []string{"a"}}}, "test", d.Date)
	want := func(v VEX, id ID, status []string, packages ...string) {
		t.Helper()
		for _, pkg := range packages {
			if got := statuses(v, id, pkg+"@6.1.170-3"); !slices.Equal(got, status) {
				t.Errorf("%s in %s: %v, want %v", id, pkg, got, status)
			}
		}
	}
	want(one, "CVE-2026-0001", []string{"fixed"}, "linux", "linux-image-6.1.0-47-amd64", "linux-image-6.1.0-47-amd64-unsigned", "linux-libc-dev",
		"linux-headers-6.1.0-47-amd64", "linux-headers-6.1.0-47-common", "linux-kbuild-6.1", "linux-compiler-gcc-12-x86", "linux-perf")
	want(newer, "CVE-2026-0001", []string{"fixed"}, "linux-headers-6.1.170%2Bdeb13-common-rt", "linux-kbuild-6.1.170%2Bdeb13", "linux-image-6.1.170%2Bdeb13-rt-amd64")
	// The running kernel says nothing about a fault in a user-space tool.
	want(one, "CVE-2026-0100", nil, "linux-perf")
	// Two flavours share packages, which are fixed only if both are.
	want(two, "CVE-2026-0001", []string{"fixed"}, "linux-headers-6.1.0-47-amd64")
	want(two, "CVE-2026-0001", []string{"under_investigation"}, "linux-libc-dev", "linux", "linux-headers-6.1.0-47-common")
}
