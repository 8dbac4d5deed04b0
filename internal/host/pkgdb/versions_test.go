package pkgdb

import (
	"context"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/model/changes"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func TestVersionsOfRPM(t *testing.T) {
	text := "openssl-libs\tx86_64\t1:3.0.7-27.el9\topenssl-3.0.7-27.el9.src.rpm\tinstalled\n" +
		"util-linux\tx86_64\t0:2.37.4-18.el9\tutil-linux-2.37.4-18.el9.src.rpm\tinstalled\n" +
		"gpg-pubkey\t(none)\t0:fd431d51-4ae0493b\t(none)\tinstalled\n"
	d := Database{Format: packages.RPM, Ask: func(context.Context, string, ...string) (string, error) { return text, nil }}
	want := []changes.Package{{Name: "openssl-libs", Arch: "x86_64", Version: "1:3.0.7-27.el9", Source: "openssl"}, {Name: "util-linux", Arch: "x86_64", Version: "2.37.4-18.el9"}}
	if got, err := d.Versions(t.Context()); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v (%v), want %v", got, err, want)
	}
	text = ""
	if _, err := d.Versions(t.Context()); err == nil {
		t.Error("an empty answer must not count as the removal of every package")
	}
}
