package lab

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/bundle"
)

func TestTargetWithUnloadableDependency(t *testing.T) {
	failed := (&InsertError{Module: "bus", Said: "no such device"}).forTarget("card")
	if failed.Module != "card" || !strings.Contains(failed.Error(), "needs bus: no such device") {
		t.Errorf("%v does not name the patched module and the cause", failed)
	}
	functions := []bundle.Function{{Object: "vmlinux"}, {Object: "card"}, {Object: "card"}, {Object: "dummy"}}
	test := BootTest{Patch: &bundle.Bundle{Manifest: bundle.Manifest{Functions: functions}}, Functions: len(functions)}
	if got := test.redirectable([]*InsertError{failed}); got != 2 {
		t.Errorf("%d functions must be redirected, want 2", got)
	}
}
