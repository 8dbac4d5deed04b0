package packages

import (
	"strings"
	"testing"
)

func TestVersionOrder(t *testing.T) {
	for _, c := range []struct {
		format       Format
		older, newer string
	}{
		{Deb, "1.0~rc1-1", "1.0-1"}, {Deb, "2.36-9+deb12u9", "2.36-9+deb12u10"}, {Deb, "9-1", "1:1-1"}, {Deb, "x y", "0"},
		{RPM, "1.9-1.el9", "1.10-1.el9"}, {RPM, "9-1", "1:1-1"},
	} {
		if c.format.Compare(c.older, c.newer) >= 0 || c.format.Compare(c.newer, c.older) <= 0 || c.format.Compare(c.newer, c.newer) != 0 {
			t.Errorf("%s: %s must sort before %s", c.format, c.older, c.newer)
		}
	}
}

func TestOrderRoundTrip(t *testing.T) {
	want := Order{Undo: true, Set: new(Set).Digest(), Then: ThenRestartOrReboot}
	if got, err := ParseOrder(want.Encode()); got != want || err != nil {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	for _, payload := range []string{"", "install:../x:restart", want.Encode() + "\n", "remove:" + want.Set + ":restart"} {
		if _, err := ParseOrder(payload); err == nil {
			t.Errorf("%q was accepted", payload)
		}
	}
}

func TestSetRejectsUnsafeArguments(t *testing.T) {
	good := Package{"libstdc++6", "amd64", "1:12.2.0-14+deb12u1~bpo"}
	if err := (&Set{Packages: []Package{good}}).Validate(); err != nil {
		t.Error(err)
	}
	for _, p := range []Package{{"-oDpkg", "all", "1"}, {"./a.deb", "all", "1"}, {"a*", "all", "1"}, {"a", "", "1"}, {"a", "all", "1 b"}, {"a", "all", strings.Repeat("1", 201)}} {
		if (&Set{Dependencies: []Package{good, p}}).Validate() == nil {
			t.Errorf("%+v was accepted", p)
		}
	}
}
