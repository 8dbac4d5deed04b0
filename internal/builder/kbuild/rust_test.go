package kbuild

import (
	"testing"

	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
)

func TestHelpersOfRust(t *testing.T) {
	k := kittest.Open(t, "debian:7.3.4+deb13-amd64")
	others := []Unit{{Source: "init/main.c", Objtool: []string{"objtool", "--orc"}}}
	units, err := helperUnits(t.Context(), k, others)
	if err != nil {
		t.Fatal(err)
	}
	if len(units) != 1 || units[0].Object != "rust/helpers/helpers.o" || units[0].Objtool == nil || !units[0].Traceable() || units[0].Target() != "vmlinux" {
		t.Errorf("found %+v", units)
	}
}
