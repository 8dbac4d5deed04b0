package boot

import (
	"testing"

	"github.com/afloat-project/afloat/internal/model/packages"
)

func TestReleaseIn(t *testing.T) {
	for _, c := range [][3]string{
		{"linux-image-6.1.0-56-cloud-amd64", "6.1.193-1", "6.1.0-56-cloud-amd64"},
		{"linux-image-6.12.9+deb13-amd64-unsigned", "6.12.9-1", "6.12.9+deb13-amd64"},
		{"linux-image-unsigned-6.8.0-45-generic", "6.8.0-45.45", "6.8.0-45-generic"},
		{"linux-image-amd64", "6.1.193-1", ""},
		{"linux-image-6.1.0-56-amd64-dbg", "6.1.193-1", ""},
		{"linux-headers-6.1.0-56-amd64", "6.1.193-1", ""},
		{"kernel-core", "1:5.14.0-503.el9", "5.14.0-503.el9.x86_64"},
		{"kernel-debug-core", "5.14.0-503.el9", "5.14.0-503.el9.x86_64+debug"},
		{"kernel-rt-debug-core", "5.14.0-503.el9", "5.14.0-503.el9.x86_64+rt-debug"},
		{"kernel-rt-64k-core", "5.14.0-611.el9", "5.14.0-611.el9.x86_64+rt-64k"},
		{"kernel-64k-debug-core", "5.14.0-503.el9", "5.14.0-503.el9.x86_64+64k-debug"},
		{"kernel-rt-debug-core", "4.18.0-513.rt7.307.el8", "4.18.0-513.rt7.307.el8.x86_64+debug"},
		{"kernel-64k-modules-core", "5.14.0-503.el9", ""},
		{"kernel-uek-core", "5.15.0-300.el9uek", "5.15.0-300.el9uek.x86_64"},
		{"proxmox-kernel-6.8.12-5-pve-signed", "6.8.12-5", "6.8.12-5-pve"},
		{"pve-kernel-5.15.158-2-pve", "5.15.158-2", "5.15.158-2-pve"},
		{"proxmox-kernel-6.8", "6.8.12-5", ""},
		{"kernel", "1:6.1.150-1.amzn2023", "6.1.150-1.amzn2023.x86_64"},
		{"kernel6.12", "1:6.12.40-63.amzn2023", "6.12.40-63.amzn2023.x86_64"},
		{"kernel6.12-tools", "1:6.12.40-63.amzn2023", ""},
		{"kernel", "5.14.0-503.el9", ""},
		{"kernel-modules-core", "5.14.0-503.el9", ""},
	} {
		if got := ReleaseIn(packages.Package{Name: c[0], Version: c[1], Arch: "x86_64"}); got != c[2] {
			t.Errorf("%s: got %q, want %q", c[0], got, c[2])
		}
	}
}

func TestLatestOfKeepsTheFlavour(t *testing.T) {
	pkgs := []packages.Package{{Name: "linux-image-6.1.0-100-amd64"}, {Name: "linux-image-6.1.0-56-amd64"}, {Name: "linux-image-6.1.0-101-rt-amd64"}}
	for running, want := range map[string]string{"6.1.0-55-amd64": "6.1.0-100-amd64", "6.1.0-55-cloud-amd64": "6.1.0-55-cloud-amd64", "6.2.0-1-amd64": "6.2.0-1-amd64"} {
		if got := LatestOf(running, pkgs); got != want {
			t.Errorf("%s: got %s, want %s", running, got, want)
		}
	}
}
