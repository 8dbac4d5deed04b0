package attention

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
)

func TestItems(t *testing.T) {
	on := func(code, hosts string, subjects ...string) api.Alert {
		return api.Alert{Code: code, Subjects: subjects, Lists: api.AlertLists{Key: code, Hosts: api.HostIDs{strings.Fields(hosts)}}}
	}
	of := func(rollout string, a api.Alert) api.Alert { a.Rollout = rollout; return a }
	held := api.Alert{Code: "held", Rollout: "r1", Held: &api.Rollout{}}
	stuck := api.Alert{Code: "policy-stuck", Lists: api.AlertLists{Cause: api.AlertCause{Rollout: "r1"}}}
	for want, alerts := range map[string][]api.Alert{
		"host-offline+cve-exploited+quarantined other": {on("cve-exploited", "a"), on("other", "c d"), on("quarantined", "a"), on("host-offline", "a b")},
		"cve-exploited host-offline":                   {on("cve-exploited", "a b"), on("host-offline", "a")},
		"host-offline kernel-oops":                     {on("host-offline", "a"), on("kernel-oops", "a b")},
		"host-offline+reboot-overdue quarantined":      {on("host-offline", "a"), on("quarantined", "b"), on("reboot-overdue", "a b")},
		"stale-update-list+end-of-life other-updater":  {on("stale-update-list", "a"), on("other-updater", "b"), on("end-of-life", "a")},
		"held+policy-stuck+package-blocked":            {held, stuck, of("r1", on("package-blocked", "a b"))},
		"package-blocked package-unhealthy":            {of("r1", on("package-blocked", "a b")), of("r1", on("package-unhealthy", "c"))},
		"cve-exploited+fix-overdue cve-overdue":        {on("cve-exploited", "a b", "X"), on("fix-overdue", "a b", "X"), on("cve-overdue", "", "X", "Y")},
	} {
		var got []string
		for _, item := range Items(alerts) {
			codes := []string{item.Code}
			for _, a := range item.Related {
				codes = append(codes, a.Code)
			}
			got = append(got, strings.Join(codes, "+"))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
