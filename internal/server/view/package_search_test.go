package view

import (
	"fmt"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func TestSearchPackage(t *testing.T) {
	has := func(releases ...packages.Release) *packages.Installed {
		slices.Sort(releases)
		return &packages.Installed{Format: packages.Deb, Groups: []packages.Group{{Releases: releases}}}
	}
	host := func(name string, in *packages.Installed) PackageHost {
		return PackageHost{SearchedHost: api.SearchedHost{Name: name, Offline: name == "h2"}, Installed: in}
	}
	old := has("openssl=3.0.9", "openssl-extra=1", "openssh=9", "xz-utils=5")
	hosts := []PackageHost{host("h10", old), host("h2", old), host("both", has("openssl=3.0.17", "openssl=3.0.9")), host("none", has("NetworkManager=1")),
		host("silent", nil), host("broken", &packages.Installed{Gap: packages.Unreadable})}
	hosts[0].Pending = &packages.List{Updates: []packages.Update{{Package: packages.Package{Name: "libssl3"}, Source: "openssl"}}}
	const found = `[3.0.17 [both] 3.0.9 [both h2 (offline) h10]] on 3, not on 1, nearest ""`
	for name, want := range map[string]string{
		"openssl": found, "libssl3": found,
		"opnessl":        `[] on 0, not on 4, nearest "openssl"`,
		"networkmanager": `[] on 0, not on 4, nearest "NetworkManager"`,
		"openssh-server": `[] on 0, not on 4, nearest "openssh"`,
		"xz":             `[] on 0, not on 4, nearest "xz-utils"`,
		"postgresql":     `[] on 0, not on 4, nearest ""`,
	} {
		s := SearchPackage(name, hosts)
		var versions []string
		for _, v := range s.Versions {
			versions = append(versions, fmt.Sprint(v.Version, " ", HostNames(v.Hosts)))
		}
		got := fmt.Sprintf("%s on %d, not on %d, nearest %q", versions, s.Installed, s.Absent, s.Nearest)
		if unknown := HostNames(s.Unknown); got != want || !slices.Equal(unknown, []string{"broken", "silent"}) {
			t.Errorf("%s: got %s, with %q unknown\nwant %s", name, got, unknown, want)
		}
	}
}
