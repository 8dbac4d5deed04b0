package standing

import (
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func TestUpdateIsFoundByItsCVEOrPackage(t *testing.T) {
	r := reportOf(needs.Need{Fix: needs.Update, Subject: "openssl", Updates: []int{0}}, needs.Need{Fix: needs.Update, Subject: "openssl"})
	r.groups[0].List.List = &packages.List{Updates: []packages.Update{{Package: packages.Package{Name: "libssl3"}, Source: "openssl", Installed: "1",
		Advisories: []packages.Advisory{{ID: "RHSA-1", CVEs: []string{"CVE-2099-1"}}}}}}
	r.groups[1].Waits = []history.Wait{{Fixes: history.NewNeeds(history.Fix{Subject: "openssl", Advisory: "RHSA-1", Package: true})}} // its list is lost
	for subject, want := range map[string]int{"openssl": 2, "RHSA-1": 2, "libssl3": 1, "cve-2099-1": 1, "CVE-2099-2": 0} {
		got := 0
		for _, n := range r.listNeeds(api.NeedQuery{Subject: subject}) {
			got += n.Hosts.Count
		}
		if got != want {
			t.Errorf("%s: %d hosts, want %d", subject, got, want)
		}
	}
}

func TestBlocksWithDifferentReasonsAreSeparateItems(t *testing.T) {
	r := reportOf(needs.Need{})
	for release, why := range map[packages.Release]string{"shop=3": "crashes", "tool=3": "corrupts", "lib=3": "corrupts"} {
		obstacleFor(&r.groups[0].obstacles, needs.Cause{Code: reason.PackageBlocked, Rollout: "r2", Detail: why, Attention: true}).releases[release] = true
	}
	if items := r.stuckUpdates(); len(items) != 2 || items[0].Lists.Key == items[1].Lists.Key {
		t.Errorf("got %+v, want two items with their own keys", items)
	}
}
