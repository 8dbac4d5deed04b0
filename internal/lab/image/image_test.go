package image

import (
	"errors"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/kit"
)

func TestChoose(t *testing.T) {
	var offers []kit.Offer
	for _, release := range []string{"6.1.0-9-amd64", "6.1.0-55-amd64", "6.1.0-56-amd64", "6.12.1-amd64", "6.1.0-55-cloud-amd64", "6.1.0-57-cloud-amd64"} {
		offers = append(offers, kit.Offer{Ref: kit.Ref{Distro: "debian", Release: release}, Package: "1"})
	}
	for _, tc := range []struct{ old, wantOld, wantNew string }{
		{"", "6.1.0-55-amd64", "6.1.0-56-amd64"},
		{"debian:6.1.0-9-amd64", "6.1.0-9-amd64", "6.1.0-55-amd64"},
		{"debian:6.1.0-55-cloud-amd64", "6.1.0-55-cloud-amd64", "6.1.0-57-cloud-amd64"},
	} {
		p, err := Choose(offers, tc.old)
		if err != nil || p.Old.Ref.Release != tc.wantOld || p.New.Ref.Release != tc.wantNew {
			t.Errorf("%q: %s and %s (%v), want %s and %s", tc.old, p.Old.Ref, p.New.Ref, err, tc.wantOld, tc.wantNew)
		}
	}
	if _, err := Choose(offers, "debian:6.1.0-54-amd64"); !kit.Absent(err) {
		t.Errorf("a kernel that was dropped: %v", err)
	}
	for _, old := range []string{"debian:6.1.0-56-amd64", "debian:6.12.1-amd64"} {
		if _, err := Choose(offers, old); !errors.Is(err, ErrNoNext) {
			t.Errorf("%s: %v, want %v", old, err, ErrNoNext)
		}
	}
}

// TestAnImageIsOfWhatItIsMadeFrom: another version of a kernel or one more package makes another one.
func TestAnImageIsOfWhatItIsMadeFrom(t *testing.T) {
	offer := kit.Offer{Ref: kit.Ref{Distro: "debian", Release: "6.1.0-55-amd64"}, Package: "6.1.192-1"}
	rebuilt := offer
	rebuilt.Package = "6.1.192-1+b1"
	seen := map[string]bool{}
	for _, r := range []recipe{{kernels: Pair{offer, offer}}, {kernels: Pair{rebuilt, offer}}, {kernels: Pair{offer, offer}, packages: []string{"etcd-server"}}} {
		if path := r.path("d"); seen[path] {
			t.Errorf("%+v: %s is another one's", r, path)
		} else {
			seen[path] = true
		}
	}
}
