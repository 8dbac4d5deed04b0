package compat

import (
	"os"
	"testing"

	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestRegistrationsAndTokens(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "testdata/registry-1") {
		compattest.Decodes[enrol.Registration](t, compattest.Read(t, dir, "registration.json"))
		compattest.Decodes[enrol.Token](t, compattest.Read(t, dir, "token.json"))
	}
}

func TestRestoreMarker(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "testdata/registry-1") {
		root, err := os.OpenRoot(dir)
		check(t, err)
		marker, err := (&statedir.Dir{Root: root}).Restored()
		check(t, err)
		compattest.Whole(t, compattest.Read(t, dir, "restored"), marker)
		check(t, root.Close())
	}
}
