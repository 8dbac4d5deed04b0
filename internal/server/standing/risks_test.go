package standing

import (
	"fmt"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/server/attention"
)

// reportOf returns a report with one host for each need.
func reportOf(all ...needs.Need) *report {
	r := &report{Snapshot: &Snapshot{fleet: &needs.Fleet{}}}
	for i, n := range all {
		name := fmt.Sprint("h", i)
		g := &group{first: name, needs: []needs.Need{n}}
		g.add(&host{name: name, id: "id"})
		r.groups = append(r.groups, g)
	}
	return r
}

func TestNoItemIsDropped(t *testing.T) {
	var all []needs.Need
	for i := range 25 {
		stuck := needs.Course{State: needs.Stuck, Cause: needs.Cause{Code: reason.HostFailed, Rollout: fmt.Sprint("r", i), Attention: true}}
		all = append(all, needs.Need{Fix: needs.LivePatch, Subject: fmt.Sprint("CVE-", i), Exploited: true, Course: stuck}, needs.Need{Fix: needs.Reboot, Overdue: true, Course: stuck})
	}
	r := reportOf(all...)
	for kind, alerts := range map[string][]api.Alert{"exploited": r.exploited(), "stuck": r.stuckFixes(nil), "overdue": r.addOverdue(nil)} {
		if last := alerts[len(alerts)-1]; len(alerts) != 21 || len(last.Lists.Omitted) != 5 || attention.RiskOf(&last) != attention.RiskOf(&alerts[0]) {
			t.Errorf("%s: %d alerts, of which the last stands for %d", kind, len(alerts), len(last.Lists.Omitted))
		}
	}
}

func TestOverdueItemsHaveOneKindEach(t *testing.T) {
	late := func(fix needs.Fix) needs.Need {
		return needs.Need{Fix: fix, Overdue: true, Course: needs.Course{State: needs.Uncovered}}
	}
	r := reportOf(late(needs.Update), late(needs.Update), late(needs.Reboot), needs.Need{Fix: needs.Update, Course: needs.Course{State: needs.Uncovered}})
	var got []string
	for _, a := range r.addOverdue(nil) {
		listed := 0
		for _, n := range r.listNeeds(a.Lists.Needs) {
			listed += n.Hosts.Count
		}
		got = append(got, fmt.Sprint(a.Code, " ", a.Hosts.Count, len(slices.Concat(a.Lists.Hosts...)), listed))
	}
	if want := []string{"security-update-overdue 2 2 2", "fix-overdue 1 1 1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
