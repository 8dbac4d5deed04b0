package update

import (
	"os"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgdb"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func TestMessagesNamePackages(t *testing.T) {
	for message, want := range map[string]string{
		"dpkg failed on shop: installed shop package post-installation script": "shop",
		"dpkg failed on shop-data:amd64: trying to overwrite":                  "shop-data",
		"dpkg failed on dpkg: error":                                           "dpkg",
		"the scriptlet of shop-2.0-1.x86_64 failed":                            "shop",
	} {
		for _, name := range []string{"shop", "shop-data", "dpkg"} {
			if got := names(message, pkgmgr.Change{Package: packages.Package{Name: name, Arch: "amd64"}}); got != (name == want) {
				t.Errorf("%q names %s: %v", message, name, got)
			}
		}
	}
}

func TestOwnersByTheRealDpkg(t *testing.T) {
	if _, err := os.Stat("/var/lib/dpkg/status"); err != nil || testing.Short() {
		t.Skip("needs dpkg")
	}
	o := origins{&unit.Systemd{Ask: boot.Here}, pkgdb.Database{Root: "/", Format: packages.Deb, Ask: boot.Here}}
	if got := o.owners(t.Context(), []string{"/usr/bin/sleep", "/etc", "/missing", "word"}); !slices.Equal(got, []string{"coreutils"}) {
		t.Errorf("the owners are %v", got)
	}
}
