package packages

import (
	"slices"
	"testing"
)

func TestPickSurvivesAGrowingCatalog(t *testing.T) {
	debian, ubuntu := Platform{OS: "debian"}, Platform{OS: "ubuntu"}
	lib, tool, dependency := Package{"libssl3", "amd64", "2"}, Package{"curl", "amd64", "3"}, Package{"libnew", "all", "1"}
	sets := []Set{
		SetOf(ubuntu, []Entry{{Package: tool, Release: "curl=3"}}),
		SetOf(debian, []Entry{{Package: dependency, Release: "new=1", Dependency: true}, {Package: lib, Release: "openssl=2"}, {Package: tool, Release: "curl=3"}}),
	}
	pick := CatalogOf(sets, debian).Pick([]int{0, 1}, []int{2})
	sets = append(sets, SetOf(debian, []Entry{{Package: Package{"abc", "all", "1"}, Release: "abc=1"}}))
	picked := pick.In(sets)
	if got, want := picked.Set(), (&Set{Platform: debian, Packages: []Package{tool, lib}, Dependencies: []Package{dependency}}); got.Digest() != want.Digest() || got.Releases != nil {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := picked.Releases(); !slices.Equal(got, []Release{"curl=3", "openssl=2"}) {
		t.Errorf("the updates are %v", got)
	}
	if got := picked.Without(func(e Entry) bool { return e.Release.Source() == "curl" }).In(sets).Releases(); !slices.Equal(got, []Release{"openssl=2"}) {
		t.Errorf("without curl, the updates are %v", got)
	}
	for _, malformed := range []Pick{"", "1", "9:1:0", "-1:1:0", "1:!:0"} {
		if got := malformed.In(sets).Releases(); got != nil {
			t.Errorf("%q picks %v", malformed, got)
		}
	}
}
