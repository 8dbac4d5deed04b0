package eligible

import (
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestVendorsPatchesBlockOnlyLivePatches(t *testing.T) {
	kpatch := []wire.LivePatch{{Name: "kpatch_6_1_0_55_1_1", Enabled: true}}
	for name, tc := range map[string]struct {
		report       wire.Report
		live, reboot reason.Code
	}{
		"a known level":    {wire.Report{Live: kpatch, Vendor: &wire.Vendor{Name: vendors.Kpatch, Active: true, Level: "1-1"}}, reason.ForeignPatch, ""},
		"an unknown level": {wire.Report{Live: kpatch, Vendor: &wire.Vendor{Name: vendors.Kpatch, Active: true}}, reason.ForeignPatch, reason.ForeignPatch},
		"KernelCare":       {wire.Report{Vendor: &wire.Vendor{Name: vendors.KernelCare, Active: true}}, reason.ForeignPatch, ""},
		"only enabled":     {wire.Report{Vendor: &wire.Vendor{Name: vendors.Kpatch}}, "", ""},
	} {
		live, _ := offerTo(t, tc.report, "target: {live: fix}")
		reboot, _ := offerTo(t, tc.report, "target: {kernel: 6.1.0-56-amd64}")
		if live != tc.live || reboot != tc.reboot {
			t.Errorf("%s: a live patch gets %q and a reboot %q, want %q and %q", name, live, reboot, tc.live, tc.reboot)
		}
	}
}

var vendorNow = time.Date(2026, 11, 21, 9, 0, 0, 0, time.UTC)

// vendorFleet has the hosts a, b, c and so on, which all let afloat drive their vendor.
func vendorFleet(all ...wire.Vendor) *inventory.Inventory {
	v := inventory.NewInventory()
	for i, vendor := range all {
		id := fleet.HostID(rune('a' + i))
		v.Enrol(id, string(id), nil, fleet.ModeAct)
		v.Report(wire.Report{Host: id, Boot: "boot", Mode: fleet.ModeAct, Kernel: fixKernel, Abilities: []wire.Action{wire.ActionVendor}, Vendor: &vendor}, vendorNow)
	}
	return v
}

func TestVendorOrders(t *testing.T) {
	at := func(name vendors.Name, level, latest string) wire.Vendor {
		return wire.Vendor{Name: name, Level: level, Latest: latest, Revert: name.Vendor().Revert}
	}
	for _, tc := range []struct {
		host wire.Vendor
		want string // the order and its way back, or part of the reason against it
	}{
		{at(vendors.Kpatch, "1", "9"), "kpatch/6.1.0-55-amd64/2 undo/kpatch/6.1.0-55-amd64/2."}, // outvoted
		{at(vendors.Kpatch, "10", "10"), "already runs level 10"},
		{at(vendors.Kpatch, "", "1"), "does not offer"},
		{at(vendors.KernelCare, "1", "3"), "only the newest level"},
		{at(vendors.Canonical, "1", "2"), "canonical/6.1.0-55-amd64/2 ."}, // it cannot reboot
		{wire.Vendor{Name: vendors.SUSE, Error: "zypper failed"}, "zypper failed"},
	} {
		p, err := policy.Parse([]byte("name: x\nwaves: [{size: 100%}]\ntarget: {vendor: " + tc.host.Name + "}\n"))
		if err != nil {
			t.Fatal(err)
		}
		s, v := state.New(), vendorFleet(tc.host, at(tc.host.Name, "1", "2"), at(tc.host.Name, "1", "2"))
		var got string
		if task, b := NewTerms(s, v, Draft(s, v, p, vendorNow), vendorNow).Offer(v.Host("a"), vendorNow); b != nil {
			got = b.Reason
		} else {
			got = task.act.Name + " " + task.act.Was + "."
		}
		if !strings.Contains(got, tc.want) {
			t.Errorf("%+v: got %q, want %q", tc.host, got, tc.want)
		}
	}
}

func TestVendorsCVEsCountAndAreStoredOnce(t *testing.T) {
	v := vendorFleet(wire.Vendor{CVEs: vendors.FindCVEs("CVE-2026-11111")}, wire.Vendor{CVEs: vendors.FindCVEs("CVE-2026-11111")})
	a, b := v.Host("a").Report, v.Host("b").Report
	if fixed, open := CoverOf(v, v.CVEs.Case("CVE-2026-11111", fixKernel), a), CoverOf(v, v.CVEs.Case("CVE-2026-22222", fixKernel), a); fixed != state.ByLive || open != state.Exposed {
		t.Errorf("the fixed CVE is covered by %q, and another by %q", fixed, open)
	}
	if unsafe.StringData(string(a.Vendor.CVEs)) != unsafe.StringData(string(b.Vendor.CVEs)) {
		t.Error("each host has its own copy of the CVEs")
	}
}
