package kernel

import "testing"

func TestHasUpstream(t *testing.T) {
	for id, want := range map[ID]bool{
		{Release: "6.1.0-50-amd64", Version: "#1 SMP Debian 6.1.176-1 (2026-07-01)"}:        true,
		{Release: "6.1.0-49-amd64", Version: "#1 SMP Debian 6.1.174-1 (2026-05-26)"}:        false,
		{Release: "6.12.180+deb13-amd64", Version: "#1 SMP Debian 6.12.180-1 (2027-01-01)"}: false,
		{Release: "6.1.175", Version: "#1 SMP"}:                                             true,
		{Release: "6.1.200-1-generic", Version: "#1-Ubuntu SMP"}:                            false,
	} {
		if id.HasUpstream("6.1.175") != want || id.HasUpstream("") {
			t.Errorf("%v: want %t", id, want)
		}
	}
}
