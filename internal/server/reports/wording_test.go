package reports

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
)

func TestEveryFormatSaysThatTheFleetIsSimulated(t *testing.T) {
	for name, format := range Formats() {
		for _, simulated := range []bool{true, false} {
			var out strings.Builder
			if err := format.Write(&out, api.FleetReport{Simulated: simulated}); err != nil || strings.Contains(out.String(), "simulated") != simulated {
				t.Errorf("%s with simulated=%v: %v\n%.300s", name, simulated, err, &out)
			}
		}
	}
}

func TestServiceIsListedOnce(t *testing.T) {
	up, down := api.Availability{ObservedSeconds: 100}, api.Availability{ObservedSeconds: 100, OtherSeconds: 5}
	r := api.FleetReport{By: "service", Groups: []api.ReportGroup{{Value: "db", Figures: api.ReportFigures{Hosts: 3, InRotation: down}, Service: up}},
		Budgets: []api.BudgetAvailability{
			{Budget: "each", Group: "service=db", Hosts: 3, InRotation: down, Service: up},
			{Budget: "db", Select: "service=db", Hosts: 3, InRotation: down, Service: up},
			{Budget: "votes", Select: "service=db", Quorum: true, Hosts: 3, InRotation: down, Service: down},
			{Budget: "prod", Group: "service=db", Hosts: 2, InRotation: up, Service: up},
		}}
	var names []string
	for _, s := range services(r) {
		names = append(names, s.name)
	}
	if got, want := strings.Join(names, "; "), "service=db (budgets each, db); service=db (budget votes, quorum); service=db (budget prod)"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
