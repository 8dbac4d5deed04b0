package kernel

import "testing"

func TestNewerThanTakesReleasesAndPackageVersions(t *testing.T) {
	for id, names := range map[ID]map[string]bool{
		{Release: "6.1.0-55-amd64", Version: "#1 SMP Debian 6.1.192-1 (2026-10-30)"}: {
			"6.1.0-54-amd64": true, "6.1.0-55-amd64": false, "6.1.0-56-amd64": false, "6.1.190-1": true, "6.1.192-1": false, "6.1.192-2": false,
		},
		{Release: "6.8.0-53-generic", Version: "#55-Ubuntu SMP"}: {
			"6.8.0-52-generic": true, "6.8.0-53.54": true, "6.8.0-53.55": false, "6.8.0-54.56": false,
		},
		{Release: "5.14.0-362.8.1.el9_3.x86_64", Version: "#1 SMP"}: {
			"5.14.0-362.el9": true, "5.14.0-362.el9.x86_64": true, "5.14.0-362.8.1.el9_3": false, "5.14.0-362.13.1.el9_3": false,
		},
	} {
		for name, want := range names {
			if got := id.NewerThan(name); got != want {
				t.Errorf("%s newer than %s: got %t, want %t", id.Release, name, got, want)
			}
		}
	}
}
