package dnf

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func TestWhichChangesWereReplaced(t *testing.T) {
	host := database{byName: map[string][]packages.Package{
		"kept":     {pkg("kept", "x86_64", "2-1")},
		"undone":   {pkg("undone", "x86_64", "1-1")},
		"replaced": {pkg("replaced", "x86_64", "3-1")},
		"kernel":   {pkg("kernel", "x86_64", "2-1"), pkg("kernel", "x86_64", "3-1")},
	}}
	var changes []pkgmgr.Change
	for _, name := range []string{"kept", "undone", "replaced", "kernel", "removed"} {
		changes = append(changes, pkgmgr.Change{Package: pkg(name, "x86_64", "2-1"), Old: "1-1"})
	}
	if got, want := host.replaced(changes), host.byName["replaced"]; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
