package converge

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/model/restart"
)

func TestOnlyAfloatsRestartsAreReported(t *testing.T) {
	var u Update
	u.Services.Restart = []string{"shop.service", "web.service"}
	u.Restarting = u.measured(UpdateStatus{ByOthers: []string{"shop.service"}, Downtime: []restart.Outage{{Unit: "shop.service"}, {Unit: "web.service"}}})
	if got := u.Restarted(); !slices.Equal(got, []string{"web.service"}) || len(u.Downtime) != 1 || u.Downtime[0].Unit != "web.service" {
		t.Errorf("after a deployment: restarted %q, down %+v", got, u.Downtime)
	}

	u.Units = []string{"shop.service"}
	if got := u.restarted(Outdated{}).Restarted(); !slices.Equal(got, []string{"shop.service", "web.service"}) {
		t.Errorf("after a later trial has restarted the service too: restarted %q", got)
	}
}
