package reports

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestAPartialFixLeavesTheHostExposed(t *testing.T) {
	k := kernel.ID{Release: "6.1.0", Version: "#1", BuildID: "ab"}
	v := inventory.NewInventory()
	v.Bundle("d", bundle.Manifest{Kernel: k, CVEs: []string{"CVE-2099-1"}}, false)
	for partial, want := range map[string][]string{"": {"CVE-2099-1"}, "zfs uses pull": nil} {
		h := &inventory.HostStatus{Report: wire.Report{Kernel: k, Live: []wire.LivePatch{{Bundle: "d", Enabled: true, Partial: partial}}}}
		o := originOf(v, h)
		listed, journaled := v.FixedLive(h.Report), v.Catalog[o.bundle].Fixes(o.partial)
		if !slices.Equal(listed, want) || !slices.Equal(journaled, want) {
			t.Errorf("partial %q: listed %v, journaled %v, want %v", partial, listed, journaled, want)
		}
	}
}
